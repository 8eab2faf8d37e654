// Sends a burst of requests with etcd's Go client or as JSON, and prints their outcomes as JSON.
package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	v3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

const (
	prefix  = "burst/"
	timeout = 3 * time.Minute
)

var (
	endpoint    = flag.String("endpoint", "", "HOST:PORT")
	caFile      = flag.String("ca", "", "use TLS, and trust the CA in this file")
	operation   = flag.String("op", "put", "put, get (not as JSON), list, or swap or delete, which return the old value")
	usesJSON    = flag.Bool("json", false, "use the JSON gateway, with a connection for each client")
	requests    = flag.Int("requests", 1, "requests in all; each write has its own key")
	clients     = flag.Int("clients", 0, "requests in flight; 0: all")
	connections = flag.Int("connections", 1, "gRPC connections")
	valueBytes  = flag.Int("bytes", 0, "size of a value, and the least size of what a response returns")
	isWarm      = flag.Bool("warm", false, "each gRPC connection makes a small put first")
	mbit        = flag.Float64("mbit", 0, "bandwidth of each connection in Mbit/s; 0: unlimited")
	roundTrip   = flag.Duration("rtt", 0, "round-trip time of each connection")
	rate        = flag.Float64("rate", 0, "start this many requests per second, however many are in flight")
	callTimeout = flag.Duration("timeout", timeout, "timeout of each request")
)

// A sender makes one request, and returns the size of the values in the response.
type sender func(ctx context.Context, key string) (int, error)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func tlsConfig() *tls.Config {
	if *caFile == "" {
		return nil
	}
	pem, err := os.ReadFile(*caFile)
	must(err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(pem)
	return config
}

func grpcSender(value string) sender {
	client, err := v3.New(v3.Config{Endpoints: []string{*endpoint}, Logger: zap.NewNop(), TLS: tlsConfig(),
		MaxUnaryRetries: 1, DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)}})
	must(err)
	if *isWarm {
		_, err = client.Put(context.Background(), "warm", "")
		must(err)
	}
	return func(ctx context.Context, key string) (size int, err error) {
		op := v3.OpGet(prefix, v3.WithPrefix())
		switch *operation {
		case "put":
			op = v3.OpPut(key, value)
		case "get":
			op = v3.OpGet(key)
		case "swap":
			op = v3.OpPut(key, value, v3.WithPrevKV())
		case "delete":
			op = v3.OpDelete(key, v3.WithPrevKV())
		}
		response, err := client.Do(ctx, op)
		switch {
		case response.Put() != nil:
			size = len(response.Put().PrevKv.GetValue())
		case response.Del() != nil && len(response.Del().PrevKvs) > 0:
			size = len(response.Del().PrevKvs[0].Value)
		case response.Get() != nil:
			for _, item := range response.Get().Kvs {
				size += len(item.Value)
			}
		}
		return size, err
	}
}

func jsonSender(value []byte) sender {
	transport := &http.Transport{TLSClientConfig: tlsConfig(),
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }}
	url := "http://" + *endpoint
	if *caFile != "" {
		url = "https://" + *endpoint
	}
	return func(ctx context.Context, key string) (int, error) {
		path, fields := "put", map[string]any{"key": []byte(key), "value": value, "prev_kv": *operation == "swap"}
		switch *operation {
		case "delete":
			path, fields = "deleterange", map[string]any{"key": []byte(key), "prev_kv": true}
		case "list":
			path, fields = "range", map[string]any{"key": []byte(prefix), "range_end": []byte(v3.GetPrefixRangeEnd(prefix))}
		}
		body, err := json.Marshal(fields)
		must(err)
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/v3/kv/"+path, bytes.NewReader(body))
		must(err)
		response, err := transport.RoundTrip(request)
		if err != nil {
			return 0, err
		}
		defer response.Body.Close()
		size, err := io.Copy(io.Discard, response.Body)
		if response.StatusCode != http.StatusOK {
			err = errors.New(response.Status)
		}
		return int(size) / 4 * 3, err
	}
}

func outcome(size int, err error) string {
	var network *net.OpError
	switch {
	case errors.As(err, &network): // its own text has the port
		return network.Err.Error()
	case err != nil:
		return err.Error()
	case *operation != "put" && size < *valueBytes:
		return "the response is incomplete"
	}
	return "ok"
}

func main() {
	flag.Parse()
	if *clients == 0 {
		*clients = *requests
	}
	value := bytes.Repeat([]byte("v"), *valueBytes)
	text := string(value)
	senders := make([]sender, *connections)
	for i := range senders {
		if *usesJSON {
			senders[i] = jsonSender(value)
		} else {
			senders[i] = grpcSender(text)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	results := make([]string, *requests)
	var begun atomic.Int64
	var group sync.WaitGroup
	began := time.Now()
	send := func(client, number int) {
		ctx, cancel := context.WithTimeout(ctx, *callTimeout)
		defer cancel()
		results[number-1] = outcome(senders[client%len(senders)](ctx, fmt.Sprint(prefix, number)))
	}
	if *rate > 0 {
		for i := range *requests {
			time.Sleep(time.Until(began.Add(time.Duration(float64(i) / *rate * float64(time.Second)))))
			group.Go(func() { send(i, i+1) })
		}
	} else {
		for i := range *clients {
			group.Go(func() {
				for number := int(begun.Add(1)); number <= *requests; number = int(begun.Add(1)) {
					send(i, number)
				}
			})
		}
	}
	group.Wait()
	outcomes := map[string]int{}
	for _, result := range results {
		outcomes[result]++
	}
	must(json.NewEncoder(os.Stdout).Encode(map[string]any{"seconds": time.Since(began).Seconds(), "outcomes": outcomes}))
}
