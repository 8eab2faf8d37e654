// The workload of test/integration/support/restarts.py, by etcd's Go client.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	writers    = 4
	ttlSeconds = 3
	pause      = 20 * time.Millisecond
	timeout    = 30 * time.Second
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func write(client *clientv3.Client, key string) {
	for ; ; time.Sleep(pause) {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		if _, err := client.Put(ctx, key, "value"); err != nil {
			fmt.Println("failed", err)
		} else {
			fmt.Println("put")
		}
		cancel()
	}
}

func watch(client *clientv3.Client, key string) {
	for response := range client.Watch(context.Background(), key, clientv3.WithRev(1)) {
		for _, event := range response.Events {
			fmt.Println("event", event.Kv.Version)
		}
	}
	fmt.Println("failed the watch has ended")
}

func main() {
	key := os.Args[2]
	config := clientv3.Config{Endpoints: strings.Split(os.Args[1], ","), Logger: zap.NewNop()}
	if len(os.Args) > 3 {
		files := transport.TLSInfo{TrustedCAFile: os.Args[3], CertFile: os.Args[4], KeyFile: os.Args[5]}
		config.TLS = must(files.ClientConfig())
	}
	client := must(clientv3.New(config))
	lease := must(client.Grant(context.Background(), ttlSeconds))
	renewals := must(client.KeepAlive(context.Background(), lease.ID))
	go watch(client, key)
	for range writers {
		go write(client, key)
	}
	for range renewals {
		fmt.Println("renewed")
	}
	fmt.Println("lost")
	select {}
}
