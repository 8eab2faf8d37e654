// A Phalanx client to copy into your program. It fails over, and applies each write once.
//
//	go install tool
//	protoc -I proto --go_out=. --go-grpc_out=. phalanx/v1/kv.proto
//	go build -o client .
//	printf 'put app/color blue\nincrement app/visits\n' | ./client
//	./client watch app/
//
// The first command installs protoc's plugins, so Go's bin folder must be in PATH. PHALANX_ADDR lists
// the nodes. For mutual TLS, PHALANX_TLS_CA, PHALANX_TLS_CERT and PHALANX_TLS_KEY name files, or hold
// PEM text as in an invitation. With your own CA, set PHALANX_TLS_NAME to a name in every node's certificate.
package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "example.com/phalanx-client/phalanx/v1"
)

const (
	attemptTimeout = 5 * time.Second
	writesPerID    = 256 // after an idle hour, the cluster refuses a higher sequence
)

// An invitation has the text on one line, and `docker run --env-file` keeps its quotes.
func readPEM(variable string) ([]byte, error) {
	value := os.Getenv(variable)
	if !strings.Contains(value, "-----BEGIN") {
		return os.ReadFile(value)
	}
	return []byte(strings.ReplaceAll(strings.Trim(value, `"`), `\n`, "\n")), nil
}

func transportCredentials() (credentials.TransportCredentials, error) {
	if os.Getenv("PHALANX_TLS_CA") == "" {
		return insecure.NewCredentials(), nil
	}
	ca, caErr := readPEM("PHALANX_TLS_CA")
	cert, certErr := readPEM("PHALANX_TLS_CERT")
	key, keyErr := readPEM("PHALANX_TLS_KEY")
	if err := errors.Join(caErr, certErr, keyErr); err != nil {
		return nil, err
	}
	own, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	name := cmp.Or(os.Getenv("PHALANX_TLS_NAME"), "phalanx.internal")
	return credentials.NewTLS(&tls.Config{ServerName: name, RootCAs: roots, Certificates: []tls.Certificate{own}}), nil
}

func connect(address string) (*grpc.ClientConn, error) {
	transport, err := transportCredentials()
	if err != nil {
		return nil, err
	}
	return grpc.NewClient(address, grpc.WithTransportCredentials(transport),
		// Only pings reveal a host that has lost power.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: attemptTimeout}),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: attemptTimeout}),
		// A large delete is one watch response.
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		// If a name stands for several nodes, pick one at random.
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"pick_first": {"shuffleAddressList": true}}]}`))
}

func isSessionLost(err error) bool {
	return strings.HasPrefix(status.Convert(err).Message(), "request_id:")
}

// Aborted usually means that the leader changed. A broken connection can give any of the last three codes.
func isTransient(err error) bool {
	failure, isFromGRPC := status.FromError(err)
	return isFromGRPC && !isSessionLost(err) && slices.Contains([]codes.Code{
		codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Aborted,
		codes.Canceled, codes.Internal, codes.Unknown,
	}, failure.Code())
}

func pauseAfter(err error) {
	log.Println("trying the next node after", err)
	time.Sleep(100*time.Millisecond + rand.N(400*time.Millisecond))
}

// Client may be shared by goroutines. Its methods retry until their context ends. After an error, a
// write may have been applied.
type Client struct {
	Addresses []string

	mutex       sync.Mutex
	conn        *grpc.ClientConn
	connections int
	clientID    uint64 // 0: the next write starts a session
	sequence    uint64
}

func (c *Client) Get(ctx context.Context, key string) (*pb.GetResponse, error) {
	return call(ctx, c, pb.KVServiceClient.Get, &pb.GetRequest{Key: []byte(key)})
}

// Put returns the write's revision. With a prevRevision, it fails with FailedPrecondition if the key
// has changed. Its context must end within an hour, while the cluster still knows the request ID.
func (c *Client) Put(ctx context.Context, key, value string, prevRevision *int64) (int64, error) {
	response, err := call(ctx, c, pb.KVServiceClient.Put, &pb.PutRequest{
		Key: []byte(key), Value: []byte(value), PrevRevision: prevRevision, RequestId: c.nextID(),
	})
	return response.GetRevision(), err
}

// Increment adds 1 to a counter by compare-and-swap, and returns the write's revision.
func (c *Client) Increment(ctx context.Context, key string) (int64, error) {
	for {
		current, err := c.Get(ctx, key)
		if err != nil {
			return 0, err
		}
		count, err := strconv.Atoi(cmp.Or(string(current.Value), "0"))
		if err != nil {
			return 0, err
		}
		revision, err := c.Put(ctx, key, strconv.Itoa(count+1), &current.ModRevision)
		if status.Code(err) != codes.FailedPrecondition {
			return revision, err
		}
	}
}

// Watch passes a listing of all keys to handle, and then each change once. After a restore, or a
// compaction that it has fallen behind, it passes a listing again: its keys replace those that you have.
func (c *Client) Watch(ctx context.Context, prefix string, handle func(isListing bool, changes []*pb.Change)) error {
	for {
		revision, listing, err := c.scan(ctx, prefix)
		if err != nil {
			return err
		}
		listed := map[string]int64{} // the changes that the later pages of the scan had
		for _, change := range listing {
			if change.Item.ModRevision > revision {
				listed[string(change.Item.Key)] = change.Item.ModRevision
			}
		}
		handle(true, listing)
		err = c.follow(ctx, prefix, revision, func(changes []*pb.Change) {
			handle(false, slices.DeleteFunc(changes, func(change *pb.Change) bool {
				return change.Item.ModRevision <= listed[string(change.Item.Key)]
			}))
		})
		if status.Code(err) != codes.OutOfRange {
			return err
		}
	}
}

// scan returns the revision of the first page, and the items of all pages.
func (c *Client) scan(ctx context.Context, prefix string) (revision int64, listing []*pb.Change, err error) {
	request := &pb.ScanRequest{Start: []byte(prefix)}
	for i := range len(prefix) {
		if prefix[i] < 0xff {
			request.End = append([]byte(prefix[:i]), prefix[i]+1)
		}
	}
	for {
		page, err := call(ctx, c, pb.KVServiceClient.Scan, request)
		if err != nil {
			return 0, nil, err
		}
		revision = cmp.Or(revision, page.Revision)
		for _, item := range page.Items {
			listing = append(listing, &pb.Change{Item: item})
		}
		if !page.More {
			return revision, listing, nil
		}
		request.Start = slices.Concat(page.Items[len(page.Items)-1].Key, []byte{0})
	}
}

// follow passes the changes after the revision to handle, from one node after the other.
func (c *Client) follow(ctx context.Context, prefix string, revision int64, handle func([]*pb.Change)) error {
	// Without this metadata, a partitioned node keeps the stream open and sends nothing.
	ctx = metadata.AppendToOutgoingContext(ctx, "hasleader", "true")
	for attempt := 0; ; attempt++ {
		conn, err := connect(c.Addresses[attempt%len(c.Addresses)])
		if err != nil {
			return err
		}
		request := &pb.WatchRequest{Key: []byte(prefix), Prefix: true, FromRevision: revision + 1}
		stream, err := pb.NewKVServiceClient(conn).Watch(ctx, request)
		var pending []*pb.Change
		for err == nil {
			var response *pb.WatchResponse
			if response, err = stream.Recv(); err != nil {
				break
			}
			pending = append(pending, response.Changes...)
			if len(pending) > 0 {
				if pending[len(pending)-1].Item.ModRevision > response.Revision {
					continue // the rest of a large revision follows
				}
				handle(pending)
			}
			revision, pending = response.Revision, nil
		}
		conn.Close()
		if !isTransient(err) || ctx.Err() != nil {
			return err
		}
		pauseAfter(err)
	}
}

// call sends the same request to one node after the other.
func call[Request, Response any](ctx context.Context, c *Client,
	method func(pb.KVServiceClient, context.Context, *Request, ...grpc.CallOption) (*Response, error),
	request *Request) (*Response, error) {
	for {
		conn, err := c.connection()
		if err != nil {
			return nil, err
		}
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		response, err := method(pb.NewKVServiceClient(conn), attempt, request)
		cancel()
		c.noteResult(conn, err)
		if !isTransient(err) || ctx.Err() != nil {
			return response, err
		}
		pauseAfter(err)
	}
}

func (c *Client) connection() (conn *grpc.ClientConn, err error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.conn == nil {
		c.conn, err = connect(c.Addresses[c.connections%len(c.Addresses)])
		c.connections++
	}
	return c.conn, err
}

func (c *Client) noteResult(conn *grpc.ClientConn, err error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if isSessionLost(err) {
		c.clientID = 0
	} else if isTransient(err) && c.conn == conn { // gRPC would stay with a node that has lost its quorum
		c.conn = nil
		conn.Close()
	}
}

func (c *Client) nextID() *pb.RequestId {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.clientID == 0 || c.sequence == writesPerID {
		c.clientID, c.sequence = rand.Uint64()|1, 0
	}
	c.sequence++
	return &pb.RequestId{ClientId: c.clientID, Sequence: c.sequence}
}

func printChanges(isListing bool, changes []*pb.Change) {
	if isListing {
		fmt.Println("listing")
	}
	for _, change := range changes {
		if change.Deleted {
			fmt.Printf("%d delete %s\n", change.Item.ModRevision, change.Item.Key)
		} else {
			fmt.Printf("%d put %s %s\n", change.Item.ModRevision, change.Item.Key, change.Item.Value)
		}
	}
}

func runCommand(client *Client, words []string) (int64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	switch {
	case len(words) == 3 && words[0] == "put":
		return client.Put(ctx, words[1], words[2], nil)
	case len(words) == 2 && words[0] == "increment":
		return client.Increment(ctx, words[1])
	}
	return 0, errors.New("each line must be 'put KEY VALUE' or 'increment KEY'")
}

func main() {
	client := &Client{Addresses: strings.Split(cmp.Or(os.Getenv("PHALANX_ADDR"), "127.0.0.1:9000"), ",")}
	if len(os.Args) == 3 && os.Args[1] == "watch" {
		log.Fatal(client.Watch(context.Background(), os.Args[2], printChanges))
	} else if len(os.Args) > 1 {
		log.Fatal("the only arguments are 'watch PREFIX'; PHALANX_ADDR lists the nodes")
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		revision, err := runCommand(client, strings.Fields(lines.Text()))
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("revision", revision)
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}
