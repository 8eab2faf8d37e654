// Measures what a large Kubernetes asks of its store, on etcd and on Phalanx, phase by phase in turn.
//
// etcd comes from PATH. All traffic is on loopback, to servers that this program starts. Each row has
// the duration, the CPU seconds of all members, the peak anonymous memory of one, and the latency in ms
// of small writes and of 8 KB gets on another connection. Exits with 1 if a request to Phalanx failed.
package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	v3 "go.etcd.io/etcd/client/v3"
)

var (
	bin    = flag.String("bin", "", "directory with phalanx-etcd")
	certs  = flag.String("tls", "", "directory with ca.pem, cert.pem and key.pem, for mutual TLS")
	keys   = flag.Int("keys", 150000, "pods")
	nodes  = flag.Int("nodes", 3, "members")
	only   = flag.String("only", "", "phases to run after the load")
	which  = flag.String("stores", "etcd,phalanx", "stores to run")
	dir    = flag.String("dir", "", "where the data folders are made")
	port   = flag.Int("port", 22000, "first of 40 ports")
	elect  = flag.Int("election", 1000, "election timeout in ms")
	rounds = flag.Int("rounds", 3, "runs, each on new clusters")
	noise  = make([]byte, 1<<20)
	failed bool
	ctx    context.Context // of the current phase
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func spread(ms []float64) string {
	if len(ms) == 0 {
		return "-"
	}
	slices.Sort(ms)
	return fmt.Sprintf("%.1f/%.0f/%.0f", ms[len(ms)/2], ms[len(ms)*99/100], ms[len(ms)-1])
}

// Runs a phase, prints its row and records it for the summary.
func (s *store) measure(p phase) {
	var cancel func()
	ctx, cancel = context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	s.errors = map[string]int{}
	var done atomic.Bool
	var wg sync.WaitGroup
	var writes, gets []float64
	probe := func(what string, op v3.Op, ms *[]float64) {
		for ; p.isProbed && !done.Load(); time.Sleep(40 * time.Millisecond) {
			t := time.Now()
			_, err := s.side.Do(ctx, op)
			s.ok(what, err)
			*ms = append(*ms, time.Since(t).Seconds()*1000)
		}
	}
	memory := 0
	wg.Go(func() { probe("small write", v3.OpPut("/registry/leases/a", string(noise[:400])), &writes) })
	wg.Go(func() { probe("get of one key", v3.OpGet("/registry/minions/a"), &gets) })
	wg.Go(func() {
		for ; p.isProbed && !done.Load(); time.Sleep(20 * time.Millisecond) {
			memory = max(memory, s.largest("status", "RssAnon"))
		}
	})
	term := s.term()
	t, cpu := time.Now(), s.cpu()
	note := p.run(s)
	took, cpu := time.Since(t), s.cpu()-cpu
	done.Store(true)
	wg.Wait()
	if term = s.term() - term; term > 0 {
		note += fmt.Sprintf(" term +%d", term)
	}
	record(p.name, s.name, cpu)
	if p.name == "list-unpaged" && len(writes) > 0 {
		record(slowestWrite, s.name, slices.Max(writes))
	}
	fmt.Printf("%-24s %-8s %7.2f %7.3f %6d %18s %18s  %s\n", p.name, s.name, took.Seconds(), cpu,
		max(memory, s.largest("status", "RssAnon"))>>10, spread(writes), spread(gets), note)
	for text, n := range s.errors {
		fmt.Printf("    FAILED %d times: %s\n", n, text)
	}
	if p.name == "load" {
		s.loadedAt = s.revision()
	}
}

func run() {
	top, err := os.MkdirTemp(*dir, "workload")
	must(err)
	defer os.RemoveAll(top)
	programs := map[string]string{"etcd": "etcd", "phalanx": filepath.Join(*bin, "phalanx-etcd")}
	var stores []*store
	for i, name := range strings.Split(*which, ",") {
		s := &store{name: name, program: programs[name], dir: filepath.Join(top, name), port: *port + 20*i,
			revs: make([]int64, *keys)}
		must(os.Mkdir(s.dir, 0o700))
		defer s.stop()
		s.start()
		_, err := s.main.Put(context.Background(), "/registry/minions/a", string(noise[:8192]))
		must(err)
		stores = append(stores, s)
	}
	fmt.Printf("%-33s %7s %7s %6s %18s %18s\n", fmt.Sprint(*keys, " keys, ", *nodes, " members"), "s", "CPU s", "MB",
		"write p50/p99/max", "get p50/p99/max")
	for i, p := range phases {
		for _, s := range stores {
			if i == 0 || regexp.MustCompile(*only).MatchString(p.name) {
				s.measure(p)
			}
		}
	}
}

func main() {
	flag.Parse()
	rand.New(rand.NewSource(1)).Read(noise)
	for range *rounds {
		run()
	}
	if summarize(); failed {
		os.Exit(1)
	}
}
