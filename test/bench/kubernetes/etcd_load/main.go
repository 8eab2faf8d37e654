// Runs one workload of etcd's performance page with etcd's Go client, and prints a line of JSON.
//
// Puts write sequential 8-byte keys with 256-byte values. Gets read the first of those keys.
package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"flag"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	v3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	endpoints   = flag.String("endpoints", "", "HOST:PORT,...; each connection uses one of them")
	operation   = flag.String("op", "put", "put, linearizable or serializable")
	connections = flag.Int("connections", 1, "connections")
	clients     = flag.Int("clients", 1, "requests in flight, over all connections")
	seconds     = flag.Float64("seconds", 3, "duration")
	value       = strings.Repeat("v", 256)
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func key(number uint64) string { return string(binary.BigEndian.AppendUint64(nil, number)) }

func request(number uint64) v3.Op {
	switch *operation {
	case "put":
		return v3.OpPut(key(number), value)
	case "linearizable":
		return v3.OpGet(key(1))
	case "serializable":
		return v3.OpGet(key(1), v3.WithSerializable())
	}
	log.Fatalf("unknown operation %q", *operation)
	return v3.Op{}
}

// Each connection has made a request, so that connecting is not measured.
func connect(ctx context.Context) (all []*v3.Client) {
	addresses := strings.Split(*endpoints, ",")
	for i := range *connections {
		address := addresses[i%len(addresses)]
		client, err := v3.New(v3.Config{Endpoints: []string{address}, Logger: zap.NewNop()})
		must(err)
		_, err = client.Put(ctx, key(1), value)
		must(err)
		all = append(all, client)
	}
	return all
}

func main() {
	flag.Parse()
	duration := time.Duration(*seconds * float64(time.Second))
	ctx, cancel := context.WithTimeout(context.Background(), duration+time.Minute)
	defer cancel()
	all := connect(ctx)
	latencies := make([][]float64, *clients)
	var count atomic.Uint64
	var group sync.WaitGroup
	began := time.Now()
	for i := range *clients {
		group.Go(func() {
			for time.Since(began) < duration {
				sent := time.Now()
				_, err := all[i%len(all)].Do(ctx, request(count.Add(1)))
				must(err)
				latencies[i] = append(latencies[i], time.Since(sent).Seconds()*1000)
			}
		})
	}
	group.Wait()
	taken := time.Since(began).Seconds()
	ms := slices.Sorted(slices.Values(slices.Concat(latencies...)))
	must(json.NewEncoder(os.Stdout).Encode(map[string]float64{
		"ops_per_second": float64(len(ms)) / taken, "p50_ms": ms[len(ms)/2], "p99_ms": ms[len(ms)*99/100]}))
}
