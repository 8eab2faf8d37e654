// Stands in for the file of this name in etcd's test framework: its members are phalanx-server
// processes. run.sh puts it into a copy of etcd's tests, which are otherwise unchanged.
//
// Names are those that the tests use. Nodes reach each other through bridges, one for each pair and
// direction, so that a test can part them.
package integration

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
	"google.golang.org/grpc"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/testutil"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	framecfg "go.etcd.io/etcd/tests/v3/framework/config"
	"go.etcd.io/etcd/tests/v3/framework/testutils"
)

const (
	RequestWaitTimeout = 5 * time.Second
	RequestTimeout     = 20 * time.Second

	tickMs    = 50 // run.sh sets the framework's TickDuration to the same
	startTime = 30 * time.Second
	megabyte  = 1 << 20
)

var (
	ElectionTicks = 10

	TestTLSInfo                  = fixture("../fixtures/", "server", "")
	TestTLSInfoIP                = fixture("../fixtures/", "server-ip", "")
	TestTLSInfoWithSpecificUsage = fixture("../fixtures/", "server-serverusage", "client-clientusage")
	TestTLSInfoExpired           = fixture("./fixtures-expired/", "server", "")
	TestTLSInfoExpiredIP         = fixture("./fixtures-expired/", "server-ip", "")
	DefaultTokenJWT              = "jwt"

	clusters, addresses atomic.Int64
)

// The certificates that etcd's tests bring.
func fixture(directory, server, client string) transport.TLSInfo {
	path := func(name string) string { return testutils.MustAbsPath(directory + name) }
	info := transport.TLSInfo{KeyFile: path(server + ".key.insecure"), CertFile: path(server + ".crt"),
		TrustedCAFile: path("ca.crt"), ClientCertAuth: true}
	if client != "" {
		info.ClientKeyFile, info.ClientCertFile = path(client+".key.insecure"), path(client+".crt")
	}
	return info
}

// What tests ask for. A node has no setting for those without a comment, and goes by its own rules.
type ClusterConfig struct {
	Size                        int
	ClientTLS                   *transport.TLSInfo // for nodes as well: they have one port
	ClientMaxCallSendMsgSize    int
	ClientMaxCallRecvMsgSize    int
	UseBridge                   bool // clients reach the node through a bridge
	PeerTLS                     *transport.TLSInfo
	AuthToken                   string
	QuotaBackendBytes           int64 // rounded up to megabytes
	BackendBatchInterval        time.Duration
	MaxTxnOps                   uint // in a transaction
	MaxRequestBytes             uint
	SnapshotCount               uint64
	SnapshotCatchUpEntries      uint64
	GRPCKeepAliveMinTime        time.Duration
	GRPCKeepAliveInterval       time.Duration
	GRPCKeepAliveTimeout        time.Duration
	GRPCAdditionalServerOptions []grpc.ServerOption
	UseIP                       bool
	UseTCP                      bool
	EnableLeaseCheckpoint       bool
	LeaseCheckpointInterval     time.Duration
	LeaseCheckpointPersist      bool
	WatchProgressNotifyInterval time.Duration
	MaxLearners                 int
	DisableStrictReconfigCheck  bool
	CorruptCheckTime            time.Duration
	Metrics                     string
}

// ---- One node

type Member struct {
	config.ServerConfig
	GRPCURL       string // where clients call
	Client        *clientv3.Client
	ClientTLSInfo *transport.TLSInfo
	DialOptions   []grpc.DialOption
	ServerClient  *clientv3.Client // a test's own; ends with the member

	KeepDataDirTerminate bool
	Server               *node

	cluster    *Cluster
	grpcBridge Bridge
	inward     map[*Member]Bridge // from other nodes
}

// The process, and what tests ask etcd's server itself.
type node struct {
	member  *Member
	address string
	http    string
	process *exec.Cmd
	ended   chan struct{}
	id      uint64
}

func (n *node) StopNotify() <-chan struct{} { return n.ended }
func (n *node) MemberID() types.ID          { return types.ID(n.id) }
func (n *node) Lead() uint64                { return n.status().Leader }
func (n *node) AppliedIndex() uint64        { return n.status().RaftAppliedIndex }

func (n *node) Alarm(ctx context.Context, request *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	return ToGRPC(n.member.Client).Maintenance.Alarm(ctx, request)
}

func (n *node) ReadyNotify() <-chan struct{} {
	ready := make(chan struct{})
	close(ready)
	return ready
}

// Without an answer: a status of zeros.
func (n *node) status() *clientv3.StatusResponse {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	client, err := NewClientV3(n.member)
	if err != nil {
		return &clientv3.StatusResponse{Header: &pb.ResponseHeader{}}
	}
	defer client.Close()
	status, err := client.Status(ctx, n.member.GRPCURL)
	if err != nil {
		return &clientv3.StatusResponse{Header: &pb.ResponseHeader{}}
	}
	return status
}

var claim net.Listener

// The first of 50 ports. They are this process's while it listens there.
var ownPorts = sync.OnceValue(func() int {
	for slot := os.Getpid(); ; slot++ {
		port := 10000 + slot%440*50
		listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err == nil {
			claim = listener
			return port
		}
	}
})

// Below the ports that the kernel gives to connections, so that none of these takes it before the node.
// Neither do other tests that run now: each process has ports of its own.
func freeAddress() string {
	for {
		port := ownPorts() + 1 + int(addresses.Add(1)%49)
		address := fmt.Sprintf("127.0.0.1:%d", port)
		if listener, err := net.Listen("tcp", address); err == nil {
			listener.Close()
			return address
		}
	}
}

func newMember(t testutil.TB, c *Cluster, number int) *Member {
	m := &Member{cluster: c, ClientTLSInfo: c.Cfg.ClientTLS, inward: map[*Member]Bridge{}}
	m.Name = fmt.Sprintf("m%d", number)
	m.DataDir = filepath.Join(t.TempDir(), m.Name)
	m.TickMs, m.ElectionTicks = tickMs, ElectionTicks
	m.MaxRequestBytes = c.Cfg.MaxRequestBytes
	m.Logger = zaptest.NewLogger(t).Named(m.Name)
	m.Server = &node{member: m, address: freeAddress(), http: freeAddress(), ended: make(chan struct{})}
	scheme := "http"
	if m.ClientTLSInfo != nil {
		scheme = "https"
	}
	called := m.Server.address
	if c.Cfg.UseBridge {
		m.grpcBridge, called = bridgeTo(m)
	}
	m.GRPCURL = scheme + "://" + called
	m.ClientURLs = types.MustNewURLs([]string{m.GRPCURL})
	m.PeerURLs = types.MustNewURLs([]string{scheme + "://" + m.Server.address})
	return m
}

func bridgeTo(m *Member) (Bridge, string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	return newBridge(dialer{"tcp", m.Server.address}, listener), listener.Addr().String()
}

type dialer struct{ network, addr string }

// An error would end the bridge for good. While the node is down, callers get a connection that ends.
func (d dialer) Dial() (net.Conn, error) {
	connection, err := net.Dial(d.network, d.addr)
	if err == nil {
		return connection, nil
	}
	ended, other := net.Pipe()
	return ended, other.Close()
}

// Starts the process; it need not find the others.
func (m *Member) Launch() error {
	log, err := os.OpenFile(m.DataDir+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	n := m.Server
	n.process = exec.Command(os.Getenv("PHALANX_SERVER"))
	n.process.Env = append(m.settings(), "PATH="+os.Getenv("PATH"))
	n.process.Stdout, n.process.Stderr = log, log
	n.process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := n.process.Start(); err != nil {
		n.process = nil
		return err
	}
	ended := make(chan struct{})
	n.ended = ended
	go func(process *exec.Cmd) {
		process.Wait()
		m.panicIfFailed(process.ProcessState)
		close(ended)
	}(n.process)
	return m.waitUntilItListens()
}

// The other members would hide this one's failure from the test.
func (m *Member) panicIfFailed(state *os.ProcessState) {
	const removed = 10
	status := state.Sys().(syscall.WaitStatus)
	if state.Success() || state.ExitCode() == removed || status.Signal() == syscall.SIGKILL {
		return
	}
	text, _ := os.ReadFile(m.DataDir + ".log")
	panic(fmt.Sprintf("%s: %v\n%s", m.Name, state, text))
}

func (m *Member) settings() []string {
	settings := []string{
		"NODE_ID=" + m.Name, "DATA_DIR=" + m.DataDir, "GRPC_ADDR=" + m.Server.address,
		"DEBUG_ADDR=" + m.Server.http, "CLUSTER=" + m.cluster.name, "PEERS=" + m.cluster.peersOf(m),
		"HISTORY_MINUTES=0", fmt.Sprintf("TICK_MS=%d", tickMs), fmt.Sprintf("ELECTION=%d", ElectionTicks),
		"HEARTBEAT=2",
	}
	if quota := m.cluster.Cfg.QuotaBackendBytes; quota > 0 {
		settings = append(settings, fmt.Sprintf("STATE_MAX_MB=%d", (quota+megabyte-1)/megabyte))
	}
	if operations := m.cluster.Cfg.MaxTxnOps; operations > 0 {
		settings = append(settings, fmt.Sprintf("TXN_OPS_MAX=%d", operations))
	}
	if m.MaxRequestBytes > 0 {
		settings = append(settings, fmt.Sprintf("REQUEST_BYTES_MAX=%d", m.MaxRequestBytes))
	}
	if interval := m.cluster.Cfg.WatchProgressNotifyInterval; interval > 0 {
		settings = append(settings, fmt.Sprintf("WATCH_PROGRESS_MS=%d", interval.Milliseconds()))
	}
	if info := m.ClientTLSInfo; info != nil {
		var ciphers []string
		for _, id := range info.CipherSuites {
			ciphers = append(ciphers, tls.CipherSuiteName(id))
		}
		settings = append(settings, "TLS_CERT="+info.CertFile, "TLS_KEY="+info.KeyFile,
			"TLS_CA="+info.TrustedCAFile, "TLS_NAME=localhost", "TLS_CIPHERS="+strings.Join(ciphers, ","))
	}
	return settings
}

func (m *Member) waitUntilItListens() error {
	for end := time.Now().Add(startTime); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		select {
		case <-m.Server.ended:
			text, _ := os.ReadFile(m.DataDir + ".log")
			return fmt.Errorf("%s ended: %s", m.Name, text)
		default:
		}
		connection, err := net.Dial("tcp", m.Server.address)
		if err == nil {
			return connection.Close()
		}
	}
	return errors.New(m.Name + " does not listen")
}

// As in etcd's harness, a leader that stops does not transfer its leadership.
func (m *Member) Stop(testutil.TB) { m.end(syscall.SIGKILL) }

func (m *Member) Close() { m.end(syscall.SIGTERM) }

func (m *Member) end(signal os.Signal) {
	if m.Server.process == nil {
		return
	}
	m.Server.process.Process.Signal(signal)
	select {
	case <-m.Server.ended:
	case <-time.After(startTime):
		m.Server.process.Process.Kill()
		<-m.Server.ended
	}
	m.Server.process = nil
}

func (m *Member) Restart(testutil.TB) error { return m.Launch() }

func (m *Member) Terminate(testutil.TB) {
	m.end(syscall.SIGTERM)
	for _, bridge := range m.inward {
		bridge.Close()
	}
	m.inward = nil
	if m.grpcBridge != nil {
		m.grpcBridge.Close()
		m.grpcBridge = nil
	}
	if m.ServerClient != nil {
		m.ServerClient.Close()
	}
	os.RemoveAll(m.DataDir)
}

// A paused member neither hears nor reaches the others; its clients still reach it.
func (m *Member) Pause()  { m.InjectPartition(nil, m.others()...) }
func (m *Member) Resume() { m.RecoverPartition(nil, m.others()...) }

func (m *Member) others() []*Member {
	return slices.DeleteFunc(slices.Clone(m.cluster.Members), func(other *Member) bool { return other == m })
}

func (m *Member) Bridge() Bridge               { return m.grpcBridge }
func (m *Member) ID() types.ID                 { return m.Server.MemberID() }
func (m *Member) URL() string                  { return "http://" + m.Server.http }
func (m *Member) GRPCPortNumber() string       { return m.GRPCURL[strings.LastIndex(m.GRPCURL, ":")+1:] }
func (m *Member) StopNotify() <-chan struct{}  { return m.Server.StopNotify() }
func (m *Member) ReadyNotify() <-chan struct{} { return m.Server.ReadyNotify() }
func (m *Member) ElectionTimeout() time.Duration {
	return time.Duration(ElectionTicks) * tickMs * time.Millisecond
}

func (m *Member) WaitStarted(testutil.TB) { m.waitForGet(clientv3.WithSerializable()) }
func (m *Member) WaitOK(testutil.TB)      { m.waitForGet() }

func (m *Member) waitForGet(options ...clientv3.OpOption) {
	for {
		ctx, cancel := context.WithTimeout(context.Background(), RequestTimeout)
		_, err := m.Client.Get(ctx, "/", options...)
		cancel()
		if err == nil {
			return
		}
		time.Sleep(tickMs * time.Millisecond)
	}
}

func (m *Member) InjectPartition(_ testutil.TB, others ...*Member) {
	m.withEachLink(others, func(link Bridge) { link.Blackhole() })
}

func (m *Member) RecoverPartition(_ testutil.TB, others ...*Member) {
	m.withEachLink(others, func(link Bridge) { link.Unblackhole() })
}

func (m *Member) withEachLink(others []*Member, do func(Bridge)) {
	for _, other := range others {
		do(m.inward[other])
		do(other.inward[m])
	}
}

// The value of the first line that begins with the name and has all labels.
func (m *Member) Metric(name string, labels ...string) (string, error) {
	time.Sleep(time.Second) // a node's metrics can be that old
	response, err := http.Get(m.URL() + "/metrics")
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return "", err
	}
	for _, line := range strings.Split(string(text), "\n") {
		fits := strings.HasPrefix(line, name)
		for _, label := range labels {
			fits = fits && strings.Contains(line, label)
		}
		if fits {
			return line[strings.LastIndex(line, " ")+1:], nil
		}
	}
	return "", nil
}

// ---- All nodes

type Cluster struct {
	Cfg     *ClusterConfig
	Members []*Member

	name string
	test testutil.TB
	lock sync.Mutex
}

func NewCluster(t testutil.TB, cfg *ClusterConfig) *Cluster {
	t.Helper()
	assertInTestContext(t)
	c := &Cluster{Cfg: cfg, test: t, name: fmt.Sprintf("test-%d-%d", os.Getpid(), clusters.Add(1))}
	for n := range cfg.Size {
		c.Members = append(c.Members, newMember(t, c, n))
	}
	for _, to := range c.Members {
		for _, from := range c.Members {
			to.inward[from], _ = bridgeTo(to)
		}
	}
	for _, m := range c.Members {
		if err := m.Launch(); err != nil {
			c.Terminate(t)
			t.Fatal(err)
		}
	}
	for _, m := range c.Members {
		m.connect(t)
	}
	return c
}

// Once it answers, its number in the cluster is known.
func (m *Member) connect(t testutil.TB) {
	var err error
	if m.Client, err = NewClientV3(m); err != nil {
		t.Fatal(err)
	}
	m.WaitOK(t)
	m.Server.id = m.Server.status().Header.MemberId
}

// Who is where, as one node has to see it.
func (c *Cluster) peersOf(m *Member) string {
	var all []string
	for _, other := range c.Members {
		address := other.inward[m].(*bridge).l.Addr().String()
		all = append(all, other.Name+"="+address)
	}
	return strings.Join(all, ",")
}

func (c *Cluster) Terminate(t testutil.TB) {
	var group sync.WaitGroup
	for _, m := range c.Members {
		if m.Client != nil {
			m.Client.Close()
		}
		group.Add(1)
		go func() {
			defer group.Done()
			m.Terminate(t)
		}()
	}
	group.Wait()
}

func (c *Cluster) Client(n int) *clientv3.Client { return c.Members[n].Client }

func (c *Cluster) RandClient() *clientv3.Client {
	return c.Members[rand.Intn(len(c.Members))].Client
}

// The test closes the client itself.
func (c *Cluster) TakeClient(n int) {
	c.lock.Lock()
	defer c.lock.Unlock()
	c.Members[n].Client = nil
}

func (c *Cluster) Endpoints() []string {
	var all []string
	for _, m := range c.Members {
		all = append(all, m.GRPCURL)
	}
	return all
}

func (c *Cluster) WaitLeader(t testing.TB) int { return c.WaitMembersForLeader(t, c.Members) }

// The index, in `members`, of the one that all those who run follow.
func (c *Cluster) WaitMembersForLeader(t testing.TB, members []*Member) int {
	for end := time.Now().Add(startTime); time.Now().Before(end); time.Sleep(tickMs * time.Millisecond) {
		leaders := map[uint64]bool{}
		for _, m := range members {
			if m.Server.process != nil {
				leaders[m.Server.Lead()] = true
			}
		}
		for n, m := range members {
			if len(leaders) == 1 && leaders[m.Server.id] {
				return n
			}
		}
	}
	t.Fatal("no leader")
	return -1
}

func (c *Cluster) WaitMembersNoLeader(members []*Member) {
	for _, m := range members {
		for m.Server.Lead() != 0 {
			time.Sleep(tickMs * time.Millisecond)
		}
	}
}

func (c *Cluster) WaitNoLeader() { c.WaitMembersNoLeader(c.Members) }

func CheckLeaderTransition(m *Member, old uint64) uint64 {
	for {
		if now := m.Server.Lead(); now != 0 && now != old {
			return now
		}
		time.Sleep(tickMs * time.Millisecond)
	}
}

func (c *Cluster) GetLearnerMembers() ([]*pb.Member, error) {
	list, err := c.Client(0).MemberList(context.Background())
	if err != nil {
		return nil, err
	}
	var learners []*pb.Member
	for _, m := range list.Members {
		if m.IsLearner {
			learners = append(learners, m)
		}
	}
	return learners, nil
}

// The removed node ends, as a member of etcd does by itself.
func (c *Cluster) RemoveMember(t testutil.TB, client *clientv3.Client, id uint64) error {
	if _, err := client.MemberRemove(context.Background(), id); err != nil {
		return err
	}
	var others []*Member
	for _, m := range c.Members {
		if m.Server.id != id {
			others = append(others, m)
			continue
		}
		m.Client.Close()
		m.Terminate(t)
	}
	c.Members = others
	return nil
}

// ---- Clients

func clientConfig(endpoints []string, tls *transport.TLSInfo, cfg *ClusterConfig) (*clientv3.Config, error) {
	c := &clientv3.Config{
		Endpoints: endpoints, DialTimeout: 5 * time.Second, DialOptions: []grpc.DialOption{grpc.WithBlock()},
		MaxCallSendMsgSize: cfg.ClientMaxCallSendMsgSize, MaxCallRecvMsgSize: cfg.ClientMaxCallRecvMsgSize,
	}
	if tls == nil {
		return c, nil
	}
	var err error
	c.TLS, err = tls.ClientConfig()
	return c, err
}

func NewClientV3(m *Member) (*clientv3.Client, error) {
	cfg, err := clientConfig([]string{m.GRPCURL}, m.ClientTLSInfo, m.cluster.Cfg)
	if err != nil {
		return nil, err
	}
	cfg.Logger = m.Logger.Named("client")
	cfg.DialOptions = append(cfg.DialOptions, m.DialOptions...)
	return newClientV3(*cfg)
}

func (c *Cluster) NewClientV3(n int) (*clientv3.Client, error) { return NewClientV3(c.Members[n]) }

func (c *Cluster) ClusterClient(t testing.TB, options ...framecfg.ClientOption) (*clientv3.Client, error) {
	cfg, err := clientConfig(c.Endpoints(), c.Cfg.ClientTLS, c.Cfg)
	if err != nil {
		return nil, err
	}
	cfg.Logger = zap.NewNop()
	for _, option := range options {
		option(cfg)
	}
	client, err := newClientV3(*cfg)
	if err == nil {
		t.Cleanup(func() { client.Close() })
	}
	return client, err
}

func WithAuth(name, password string) framecfg.ClientOption {
	return func(c any) { c.(*clientv3.Config).Username, c.(*clientv3.Config).Password = name, password }
}

func WithEndpoints(endpoints []string) framecfg.ClientOption {
	return func(c any) { c.(*clientv3.Config).Endpoints = endpoints }
}

func makeClients(t testutil.TB, c *Cluster, clients *[]*clientv3.Client, choose func() int) func() *clientv3.Client {
	var lock sync.Mutex
	*clients = nil
	return func() *clientv3.Client {
		client, err := c.NewClientV3(choose())
		if err != nil {
			t.Fatal(err)
		}
		lock.Lock()
		defer lock.Unlock()
		*clients = append(*clients, client)
		return client
	}
}

func MakeSingleNodeClients(t testutil.TB, c *Cluster, clients *[]*clientv3.Client) func() *clientv3.Client {
	return makeClients(t, c, clients, func() int { return 0 })
}

func MakeMultiNodeClients(t testutil.TB, c *Cluster, clients *[]*clientv3.Client) func() *clientv3.Client {
	return makeClients(t, c, clients, func() int { return rand.Intn(len(c.Members)) })
}

func CloseClients(t testutil.TB, clients []*clientv3.Client) {
	for _, client := range clients {
		if err := client.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func WaitClientV3(t testutil.TB, kv clientv3.KV) { WaitClientV3WithKey(t, kv, "/") }

func WaitClientV3WithKey(t testutil.TB, kv clientv3.KV, key string) {
	for end := time.Now().Add(RequestTimeout); time.Now().Before(end); time.Sleep(tickMs * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), RequestTimeout)
		_, err := kv.Get(ctx, key)
		cancel()
		if err == nil {
			return
		}
	}
	t.Fatal("the client gets no answer")
}

// The services as generated from the protocol files.
type GRPCAPI struct {
	Cluster     pb.ClusterClient
	KV          pb.KVClient
	Lease       pb.LeaseClient
	Watch       pb.WatchClient
	Maintenance pb.MaintenanceClient
	Auth        pb.AuthClient
	Lock        v3lockpb.LockClient
	Election    v3electionpb.ElectionClient
}
