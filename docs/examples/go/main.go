// A client of a Phalanx cluster in Go: one put and one get, which survive the death of any node.
//
//	go run . 127.0.0.1:9000,127.0.0.1:9001,127.0.0.1:9002
//
// Without an argument it uses PHALANX_ADDR. PHALANX_TLS_CA, PHALANX_TLS_CERT and PHALANX_TLS_KEY
// name the files for mutual TLS.
//
// The code in phalanx/v1 is generated from the protos. In this folder, with protoc installed:
//
//	go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
//	go install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.0
//	protoc -I ../../../proto --go_out=. --go-grpc_out=. phalanx/v1/kv.proto
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	phalanxv1 "example.com/phalanx-client/phalanx/v1"
)

// Every node's certificate has the name phalanx.internal, whatever the node's address.
func transportCredentials() (credentials.TransportCredentials, error) {
	if os.Getenv("PHALANX_TLS_CA") == "" {
		return insecure.NewCredentials(), nil
	}
	ca, err := os.ReadFile(os.Getenv("PHALANX_TLS_CA"))
	if err != nil {
		return nil, err
	}
	own, err := tls.LoadX509KeyPair(os.Getenv("PHALANX_TLS_CERT"), os.Getenv("PHALANX_TLS_KEY"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return credentials.NewTLS(&tls.Config{
		ServerName: "phalanx.internal", RootCAs: roots, Certificates: []tls.Certificate{own},
	}), nil
}

// Any node takes any request, so gRPC may use whichever of them it reaches.
func dial(addresses string) (*grpc.ClientConn, error) {
	var state resolver.State
	for _, address := range strings.Split(addresses, ",") {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address})
	}
	nodes := manual.NewBuilderWithScheme("phalanx")
	nodes.InitialState(state)
	transport, err := transportCredentials()
	if err != nil {
		return nil, err
	}
	return grpc.NewClient("phalanx:///", grpc.WithResolvers(nodes),
		grpc.WithTransportCredentials(transport))
}

// Tries again while a node or the leader is being replaced.
func insist(ctx context.Context, call func(context.Context) error) error {
	for {
		err := call(ctx)
		code := status.Code(err)
		if code != codes.Unavailable && code != codes.Aborted || ctx.Err() != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func main() {
	addresses := "127.0.0.1:9000"
	if len(os.Args) > 1 {
		addresses = os.Args[1]
	} else if listed := os.Getenv("PHALANX_ADDR"); listed != "" {
		addresses = listed
	}
	conn, err := dial(addresses)
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	kv := phalanxv1.NewKVServiceClient(conn)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	// With a request id a repeated put takes effect once: one client id for each process, and a
	// sequence that counts its writes from 1.
	put := &phalanxv1.PutRequest{
		Key: []byte("greeting"), Value: []byte("hello from Go"),
		RequestId: &phalanxv1.RequestId{ClientId: rand.Uint64() | 1, Sequence: 1},
	}
	if err := insist(ctx, func(ctx context.Context) error {
		answer, err := kv.Put(ctx, put)
		if err == nil {
			fmt.Println("revision", answer.Revision)
		}
		return err
	}); err != nil {
		log.Fatal(err)
	}
	if err := insist(ctx, func(ctx context.Context) error {
		answer, err := kv.Get(ctx, &phalanxv1.GetRequest{Key: []byte("greeting")})
		if err == nil {
			fmt.Println(string(answer.Value))
		}
		return err
	}); err != nil {
		log.Fatal(err)
	}
}
