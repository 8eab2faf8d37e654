package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	v3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
)

// A cluster of etcd or Phalanx, and its clients.
type store struct {
	name, program, dir string
	port               int
	procs              []*exec.Cmd
	spentBefore        float64 // CPU of servers that have ended
	url                string  // the leader's at the start
	main, side         *v3.Client
	revs               []int64
	loadedAt           int64
	mu                 sync.Mutex
	errors             map[string]int
}

func url(port int) string {
	if *certs != "" {
		return "https://127.0.0.1:" + strconv.Itoa(port)
	}
	return "http://127.0.0.1:" + strconv.Itoa(port)
}

func pem(name string) string { return filepath.Join(*certs, name+".pem") }

func tlsFlags() (flags []string) {
	if *certs == "" {
		return nil
	}
	for _, side := range []string{"--", "--peer-"} {
		flags = append(flags, side+"cert-file="+pem("cert"), side+"key-file="+pem("key"),
			side+"trusted-ca-file="+pem("ca"), side+"client-cert-auth=true")
	}
	return flags
}

func dial(url string) *v3.Client {
	config := v3.Config{Endpoints: []string{url}, Logger: zap.NewNop()}
	if *certs != "" {
		pair, err := tls.LoadX509KeyPair(pem("cert"), pem("key"))
		must(err)
		ca, err := os.ReadFile(pem("ca"))
		must(err)
		config.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM(ca)
	}
	c, err := v3.New(config)
	must(err)
	return c
}

func (s *store) start() {
	var all []string
	for i := range *nodes {
		all = append(all, fmt.Sprintf("n%d=%s", i, url(s.port+10+i)))
	}
	for i := range *nodes {
		name, client, peer := fmt.Sprint("n", i), url(s.port+i), url(s.port+10+i)
		cmd := exec.Command(s.program, "--name="+name, "--data-dir="+filepath.Join(s.dir, name),
			"--listen-client-urls="+client, "--advertise-client-urls="+client, "--listen-peer-urls="+peer,
			"--initial-advertise-peer-urls="+peer, "--initial-cluster="+strings.Join(all, ","),
			"--quota-backend-bytes=8589934592", "--snapshot-count=10000", "--log-level=warn",
			fmt.Sprint("--heartbeat-interval=", *elect/10), fmt.Sprint("--election-timeout=", *elect))
		cmd.Args = append(cmd.Args, tlsFlags()...)
		cmd.Stderr, _ = os.OpenFile(filepath.Join(s.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		must(cmd.Start())
		s.procs = append(s.procs, cmd)
	}
	for end, i := time.Now().Add(3*time.Minute), 0; time.Now().Before(end); i++ {
		s.url = url(s.port + i%*nodes)
		c := dial(s.url)
		short, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
		status, err := c.Status(short, s.url)
		cancel()
		if err == nil && status.Leader == status.Header.MemberId {
			s.main, s.side = c, dial(s.url)
			return
		}
		c.Close()
		time.Sleep(50 * time.Millisecond)
	}
	panic(s.name + " has no leader")
}

func (s *store) stop() {
	s.spentBefore = s.cpu()
	for _, p := range s.procs {
		p.Process.Kill()
		if err := p.Wait(); err == nil || err.Error() != "signal: killed" {
			panic(fmt.Sprintf("a member exited by itself: %v", p.ProcessState))
		}
	}
	s.procs = nil
	if s.main != nil {
		s.main.Close()
		s.side.Close()
	}
}

func (s *store) cpu() float64 {
	sum := s.spentBefore
	for _, p := range s.procs {
		var spent unix.Timespec
		must(unix.ClockGettime(int32(^p.Process.Pid<<3|2), &spent)) // as clock_getcpuclockid(3) gives
		sum += float64(spent.Nano()) / 1e9
	}
	return sum
}

// The largest among the servers of a number in /proc/PID/FILE.
func (s *store) largest(file, field string) (most int) {
	for _, p := range s.procs {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.Process.Pid, file))
		if _, rest, found := strings.Cut(string(text), "\n"+field+":"); found {
			n, _ := strconv.Atoi(strings.Fields(rest)[0])
			most = max(most, n)
		}
	}
	return most
}
