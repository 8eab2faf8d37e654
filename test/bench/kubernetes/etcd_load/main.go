// Runs one workload with etcd's Go client, and prints a line of JSON.
//
// As on etcd's performance page, puts write sequential 8-byte keys with 256-byte values, and gets
// read the first of those keys.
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
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

var (
	endpoints   = flag.String("endpoints", "", "HOST:PORT,...; each connection uses one of them")
	operation   = flag.String("op", "put", "put, linearizable, serializable, event or lock")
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

// Each step puts a key, and waits for its event on the other connection.
func eventStep(ctx context.Context, writer, watcher *v3.Client) func(uint64) {
	first, err := writer.Put(ctx, "watched", value)
	must(err)
	events := watcher.Watch(ctx, "watched", v3.WithRev(first.Header.Revision))
	<-events
	return func(uint64) {
		_, err := writer.Put(ctx, "watched", value)
		must(err)
		if response := <-events; len(response.Events) != 1 {
			log.Fatalf("expected one event: %v", response)
		}
	}
}

// Each step acquires and releases a lock for which all clients contend.
func lockStep(ctx context.Context, client *v3.Client) func(uint64) {
	session, err := concurrency.NewSession(client)
	must(err)
	mutex := concurrency.NewMutex(session, "lock")
	return func(uint64) {
		must(mutex.Lock(ctx))
		must(mutex.Unlock(ctx))
	}
}

func newStep(ctx context.Context, client, neighbor *v3.Client) func(number uint64) {
	switch *operation {
	case "event":
		return eventStep(ctx, client, neighbor)
	case "lock":
		return lockStep(ctx, client)
	}
	return func(number uint64) {
		_, err := client.Do(ctx, request(number))
		must(err)
	}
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
	var steps []func(uint64)
	for i := range *clients {
		steps = append(steps, newStep(ctx, all[i%len(all)], all[(i+1)%len(all)]))
	}
	latencies := make([][]float64, *clients)
	var count atomic.Uint64
	var group sync.WaitGroup
	began := time.Now()
	for i, step := range steps {
		group.Go(func() {
			for time.Since(began) < duration {
				sent := time.Now()
				step(count.Add(1))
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
