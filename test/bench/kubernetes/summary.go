package main

import (
	"cmp"
	"fmt"
	"slices"
)

const slowestWrite = "  slowest write, ms"

// The most that a row should cost, relative to etcd. For all others it is 1.
var goals = map[string]float64{
	"update-10k-3-watches":  0.25,
	"idle-15s":              0.5,
	"count-only-x20":        0.25,
	"list-500":              0.1,
	"old-revision-20-pages": 0.5,
	"list-10000":            0.5,
	"list-unpaged":          0.5,
	slowestWrite:            0.5,
}

var (
	rows         []string
	measurements = map[string]map[string][]float64{} // by row and store, one for each round
)

func record(row, store string, value float64) {
	if measurements[row] == nil {
		rows = append(rows, row)
		measurements[row] = map[string][]float64{}
	}
	measurements[row][store] = append(measurements[row][store], value)
}

func median(values []float64) float64 {
	return slices.Sorted(slices.Values(values))[len(values)/2]
}

func summarize() {
	fmt.Printf("\n%-24s %8s %8s %6s %5s\n", "medians, CPU s", "phalanx", "etcd", "ratio", "goal")
	for _, row := range rows {
		ours, etcd := measurements[row]["phalanx"], measurements[row]["etcd"]
		if ours == nil || etcd == nil {
			continue
		}
		goal, verdict := cmp.Or(goals[row], 1), ""
		ratio := median(ours) / median(etcd)
		if ratio > goal {
			verdict = "missed"
		}
		fmt.Printf("%-24s %8.3f %8.3f %6.2f %5.2f  %s\n", row, median(ours), median(etcd), ratio, goal, verdict)
	}
}
