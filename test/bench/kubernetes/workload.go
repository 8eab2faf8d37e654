package main

import (
	"context"
	"fmt"
	"io"
	"math/rand"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	v3 "go.etcd.io/etcd/client/v3"
)

const pods, podsEnd = "/registry/pods/", "/registry/pods0"

func key(i int) string {
	return fmt.Sprintf("%steam-%03d/service-%04d-7d9c6b5f48-%06x", pods, i%300, i%4999, i)
}

func value() string {
	at := rand.Intn(len(noise) - 4096)
	return string(noise[at : at+2048+rand.Intn(2048)])
}

func together(n int, f func(int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { f(i) })
	}
	wg.Wait()
}

func (s *store) ok(what string, err error) bool {
	if err != nil {
		s.mu.Lock()
		s.errors[what+": "+err.Error()]++
		failed = failed || s.name == "phalanx"
		s.mu.Unlock()
	}
	return err == nil
}

func (s *store) expect(what string, got, want int) {
	if got != want {
		s.ok(what, fmt.Errorf("%d, not %d", got, want))
	}
}

func (s *store) load() string {
	var next atomic.Int64
	together(8, func(int) {
		for from := int(next.Add(25)) - 25; from < *keys; from = int(next.Add(25)) - 25 {
			var ops []v3.Op
			for i := from; i < min(from+25, *keys); i++ {
				ops = append(ops, v3.OpPut(key(i), value()))
			}
			for ctx.Err() == nil {
				if r, err := s.main.Txn(ctx).Then(ops...).Commit(); s.ok("load", err) {
					for i := range ops {
						s.revs[from+i] = r.Header.Revision
					}
					break
				}
				time.Sleep(time.Second)
			}
		}
	})
	return ""
}

// Compare-and-swap of n random pods by 50 clients.
func (s *store) update(n int) string {
	together(50, func(w int) {
		for range n / 50 {
			i := rand.Intn(*keys/50)*50 + w
			r, err := s.main.Txn(ctx).If(v3.Compare(v3.ModRevision(key(i)), "=", s.revs[i])).
				Then(v3.OpPut(key(i), value())).Else(v3.OpGet(key(i))).Commit()
			if s.ok("update", err) && r.Succeeded {
				s.revs[i] = r.Header.Revision
			} else if err == nil {
				s.ok("update", fmt.Errorf("the comparison failed"))
			}
		}
	})
	return ""
}

func (s *store) revision() int64 {
	r, err := s.main.Get(ctx, "none")
	must(err)
	return r.Header.Revision
}

// All pods, or so many pages of them, on a connection of its own. Each page's count is checked.
func (s *store) list(limit, rev int64, pages int) string {
	c := dial(s.url)
	defer c.Close()
	for from, seen := pods, 0; pages != 0; pages-- {
		r, err := c.Get(ctx, from, v3.WithRange(podsEnd), v3.WithLimit(limit), v3.WithRev(rev))
		if !s.ok("list", err) {
			break
		}
		s.expect("count", int(r.Count), *keys-seen)
		seen += len(r.Kvs)
		if !r.More {
			s.expect("listed", seen, *keys)
			break
		}
		if from = string(r.Kvs[len(r.Kvs)-1].Key) + "\x00"; rev == 0 {
			rev = r.Header.Revision
		}
	}
	return ""
}

func (s *store) stream() string {
	c := dial(s.url)
	defer c.Close()
	chunks, err := c.GetStream(ctx, pods, v3.WithPrefix())
	if !s.ok("stream", err) {
		return ""
	}
	seen := 0
	for chunk := range chunks {
		if s.ok("stream", chunk.Err()) {
			seen += len(chunk.Kvs)
		}
	}
	s.expect("streamed", seen, *keys)
	return ""
}

func (s *store) lists(n int, limit int64, pages int) string {
	together(n, func(int) { s.list(limit, 0, pages) })
	return ""
}

func (s *store) ranges(n int, option v3.OpOption) string {
	for range n {
		if r, err := s.main.Get(ctx, pods, v3.WithPrefix(), option); s.ok("range", err) {
			s.expect("count", int(r.Count), *keys)
		}
	}
	return ""
}

func (s *store) watch(prefix string, from int64, events int) {
	c := dial(s.url)
	defer c.Close()
	seen := 0
	for r := range c.Watch(ctx, prefix, v3.WithPrefix(), v3.WithPrevKV(), v3.WithRev(from)) {
		s.ok("watch", r.Err())
		for _, e := range r.Events {
			if e.PrevKv != nil || e.IsCreate() {
				seen++
			}
		}
		if seen >= events {
			break
		}
	}
	s.expect("events", seen, events)
}

func (s *store) term() uint64 {
	r, err := s.main.Status(context.Background(), s.url)
	must(err)
	return r.RaftTerm
}

func (s *store) size() string {
	r, err := s.main.Status(ctx, s.url)
	must(err)
	du, _ := exec.Command("du", "-sm", filepath.Join(s.dir, "n0")).Output()
	return fmt.Sprintf("db %d MB, in use %d, folder %s, written %d, resident %d", r.DbSize>>20, r.DbSizeInUse>>20,
		strings.Fields(string(du))[0], s.largest("io", "write_bytes")>>20, s.largest("status", "VmRSS")>>10)
}

type phase struct {
	name     string
	isProbed bool
	run      func(*store) string
}

var phases = []phase{
	{"load", true, func(s *store) string { s.load(); return s.size() }},
	{"update-10k", true, func(s *store) string { return s.update(10000) }},
	{"update-10k-3-watches", true, func(s *store) string {
		from := s.revision() + 1
		together(4, func(i int) {
			if i == 0 {
				s.update(10000)
			} else {
				s.watch(pods, from, 10000)
			}
		})
		return ""
	}},
	// An API server that comes back: a watch for each kind, most of them quiet, from an old revision.
	{"resume-60-quiet-watches", true, func(s *store) string {
		from := max(2, s.revision()-20000)
		together(60, func(i int) {
			_, err := s.main.Put(ctx, fmt.Sprintf("/registry/kind%d/x", i), "x")
			s.ok("put", err)
			s.watch(fmt.Sprintf("/registry/kind%d/", i), from, 1)
		})
		return ""
	}},
	{"small-only-3s", true, func(s *store) string { time.Sleep(3 * time.Second); return "" }},
	{"idle-15s", false, func(s *store) string { time.Sleep(15 * time.Second); return "" }},
	{"count-only-x20", false, func(s *store) string { return s.ranges(20, v3.WithCountOnly()) }},
	{"limit-1-x20", false, func(s *store) string { return s.ranges(20, v3.WithLimit(1)) }},
	{"keys-only-x5", false, func(s *store) string { return s.ranges(5, v3.WithKeysOnly()) }},
	{"list-500", true, func(s *store) string { return s.list(500, 0, -1) }},
	{"old-revision-20-pages", false, func(s *store) string { return s.list(500, s.loadedAt, 20) }},
	{"list-10000", true, func(s *store) string { return s.list(10000, 0, -1) }},
	{"list-stream", true, (*store).stream},
	{"list-unpaged", true, func(s *store) string { return s.list(0, 0, -1) }},
	{"8-lists-10000-3-pages", true, func(s *store) string { return s.lists(8, 10000, 3) }},
	{"50-first-pages-500", true, func(s *store) string { return s.lists(50, 500, 1) }},
	{"3-lists-unpaged", true, func(s *store) string { return s.lists(3, 0, -1) }},
	{"snapshot", true, func(s *store) string {
		r, err := s.main.SnapshotWithVersion(ctx)
		if !s.ok("snapshot", err) {
			return ""
		}
		n, err := io.Copy(io.Discard, r.Snapshot)
		s.ok("snapshot", err)
		return fmt.Sprint(n>>20, " MB")
	}},
	{"compact-and-5s", true, func(s *store) string {
		_, err := s.main.Compact(ctx, s.revision(), v3.WithCompactPhysical())
		s.ok("compact", err)
		time.Sleep(5 * time.Second)
		return s.size()
	}},
	{"kill-and-start", false, func(s *store) string { s.stop(); s.start(); return s.ranges(1, v3.WithCountOnly()) }},
	// As after a reboot: none of the store's files is in the page cache.
	{"cold-start", false, func(s *store) string {
		s.stop()
		must(exec.Command("find", s.dir, "-type", "f", "-exec", "dd", "if={}", "iflag=nocache", "count=0", ";").Run())
		s.start()
		return ""
	}},
	{"cold-list-10000", true, func(s *store) string { return s.list(10000, 0, -1) }},
}
