// Package hatest runs a cluster of package ha inside a test. Start with [New].
//
// All instances run in the test's process. They keep their state in a temporary folder, ignore the environment, send
// no packet beyond loopback, and never meet the instances of another test. So tests can run in parallel.
//
// The lease is half a second. On an overloaded machine the master can therefore change without a request; ask
// [Cluster.Master] again rather than keep its result, or set a longer ha.Config.Lease.
//
// Two goroutines of the gossip library can outlive an instance by some seconds. Have goleak ignore the functions
// (*Memberlist).probeNode and (*Memberlist).handleIndirectPing.func2 of github.com/hashicorp/memberlist.
package hatest

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/host/socketdir"
)

// patience is how long a method waits for the cluster before it fails the test.
const patience = time.Minute

// Cluster is a cluster in a test. Its methods fail the test if they cannot do their job, so call them from the test's
// goroutine only.
type Cluster struct {
	t       testing.TB
	cfg     ha.Config
	setUp   func(*Instance)
	dir     string
	environ []string
	running []*Instance // sorted by name
}

// New starts n instances with the names a, b, c and so on, and returns when they have a master and are ready. That
// takes a little more than the lease, so less than a second by default. The instances end with the test.
//
// cfg is the configuration of all instances, and may be the program's own. New chooses Cluster, Name and Addr. It
// ignores Peers, KeyFile, and those settings in Set that reach beyond the test: the state directory, the network, keys,
// the witness, floating addresses, the HTTP API, and the commands that fence and notify. If Quorum is 0, three or more
// instances get a majority as their quorum. If Log is nil, warnings go to the test's log.
//
// setUp may be nil. It is called each time an instance has joined, and does what the program's main function does
// after ha.Join: it adds handlers to [Instance.Mux], and starts goroutines.
func New(t testing.TB, n int, cfg ha.Config, setUp func(*Instance)) *Cluster {
	t.Helper()
	if n < 1 || n > 26 {
		t.Fatalf("hatest: a cluster has 1 to 26 instances, not %d", n)
	}
	if cfg.Quorum > n {
		t.Fatalf("hatest: %d instances never reach the quorum %d; start more, or set Config.Quorum to 0", n, cfg.Quorum)
	}
	dir, err := socketdir.Make("ha", len("/instance-100.sock"))
	if err != nil {
		t.Fatalf("hatest: %v", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	cfg.Cluster, cfg.Peers, cfg.KeyFile = "test-"+rand.Text()[:8], nil, ""
	cfg.Set = slices.DeleteFunc(slices.Clone(cfg.Set), reachesOutside)
	cfg.Set = slices.DeleteFunc(cfg.Set, isChosenByNew)
	if cfg.Log == nil {
		out := &testLog{out: t.Output()}
		t.Cleanup(out.close)
		cfg.Log = slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
	c := &Cluster{t: t, cfg: cfg, setUp: setUp, dir: dir}
	if c.environ, err = environ(n); err != nil {
		t.Fatalf("hatest: %v", err)
	}
	t.Cleanup(c.end)
	var names []string
	for i := range n {
		names = append(names, string(rune('a'+i)))
	}
	c.start(names...)
	c.Master()
	return c
}

// outside has the settings that reach beyond a test, without "failover.". Each also stands for the keys below it.
var outside = []string{
	"state.dir", "interface", "peers", "group", "port", "ttl", "multicast", "socket", "tcp", "key", "witness",
	"address", "admin", "fence", "notify", "cache.bind", "cache.advertise", "cache.group", "cache.port",
}

// reachesOutside reports whether a setting, given as KEY=VALUE, is one of those.
func reachesOutside(set string) bool {
	key, _, _ := strings.Cut(set, "=")
	return slices.ContainsFunc(outside, func(o string) bool {
		return strings.HasPrefix(strings.TrimSpace(key)+".", "failover."+o+".")
	})
}

// isChosenByNew reports whether an element of Config.Set names the cluster or the instance.
func isChosenByNew(set string) bool {
	key, _, _ := strings.Cut(set, "=")
	key = strings.TrimSpace(key)
	return key == "failover.cluster" || key == "failover.name"
}

// testLog writes to the log of a test until the test ends. A later write to that log would panic.
type testLog struct {
	mu  sync.Mutex // guards out
	out io.Writer
}

func (l *testLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.out.Write(b)
}

func (l *testLog) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.out = io.Discard
}

// environ returns the settings for a cluster of n instances. They are variables, so that ha.Config overrides them.
func environ(n int) ([]string, error) {
	free, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, fmt.Errorf("this machine needs a loopback interface with the address 127.0.0.1: %w", err)
	}
	defer func() { _ = free.Close() }()
	_, port, _ := net.SplitHostPort(free.LocalAddr().String())
	var key [32]byte
	_, _ = rand.Read(key[:]) // never fails
	all := []string{
		"INTERFACE=lo",
		"PORT=" + port,
		"KEY=" + base64.StdEncoding.EncodeToString(key[:]),
		"DELAY=50",
		"RETRIES=10",
	}
	if n >= 3 {
		all = append(all, fmt.Sprint("QUORUM=", n/2+1))
	}
	for i := range all {
		all[i] = "INTERLOK_HA_FAILOVER_" + all[i]
	}
	return all, nil
}

// start starts instances, all at once.
func (c *Cluster) start(names ...string) {
	c.t.Helper()
	started, errs := make([]*Instance, len(names)), make([]error, len(names))
	var joining sync.WaitGroup
	for k, name := range names {
		joining.Go(func() { started[k], errs[k] = c.join(name) })
	}
	joining.Wait()
	c.running = slices.DeleteFunc(append(c.Instances(), started...), func(i *Instance) bool { return i == nil })
	slices.SortFunc(c.running, func(a, b *Instance) int { return strings.Compare(a.Name, b.Name) })
	for k, i := range started {
		if errs[k] != nil {
			c.t.Fatalf("hatest: start %s: %v", names[k], errs[k])
		}
		if c.setUp != nil {
			c.setUp(i)
		}
		i.server.Start()
	}
}

// end ends all instances at once, without a hand-over.
func (c *Cluster) end() {
	var ending sync.WaitGroup
	for _, i := range c.running {
		ending.Go(i.crash)
	}
	ending.Wait()
}

// Start starts an instance that was stopped or has crashed, with the state that it had. A new name adds an instance.
func (c *Cluster) Start(name string) *Instance {
	c.t.Helper()
	c.start(name)
	return c.running[slices.IndexFunc(c.running, func(i *Instance) bool { return i.Name == name })]
}

// Instances returns the running instances, sorted by name.
func (c *Cluster) Instances() []*Instance {
	c.running = slices.DeleteFunc(c.running, func(i *Instance) bool {
		select {
		case <-i.Done():
			i.crash() // only its server is left
			return true
		default:
			return false
		}
	})
	return slices.Clone(c.running)
}

// Master waits until all running instances are ready and know the same master, and returns that master.
func (c *Cluster) Master() *Instance {
	c.t.Helper()
	poll := time.NewTicker(2 * time.Millisecond)
	defer poll.Stop()
	for begun := time.Now(); ; <-poll.C {
		master, why := c.settled()
		if master != nil {
			return master
		}
		if time.Since(begun) > patience {
			c.t.Fatalf("hatest: waited %v for a master: %s", patience, why)
		}
	}
}

// settled returns the master that all instances follow, or why there is none.
func (c *Cluster) settled() (master *Instance, why string) {
	all := c.Instances()
	k := slices.IndexFunc(all, func(i *Instance) bool { return i.Master() })
	if k < 0 {
		return nil, fmt.Sprintf("none of the %d running instances is master", len(all))
	}
	for _, i := range all {
		answer := httptest.NewRecorder()
		i.Ready().ServeHTTP(answer, new(http.Request))
		if i.Who().Name != all[k].Name || answer.Code != http.StatusOK {
			return nil, fmt.Sprintf("%s follows %q, and says: %s", i.Name, i.Who().Name, answer.Body)
		}
	}
	return all[k], ""
}

// Slaves waits like [Cluster.Master], and returns the other instances.
func (c *Cluster) Slaves() []*Instance {
	c.t.Helper()
	master := c.Master()
	return slices.DeleteFunc(c.Instances(), func(i *Instance) bool { return i == master })
}

// HandOver makes the master hand over, as `interlok-ha switchover --no-wait` does, and returns the new master. The
// old one stays in the cluster as a slave.
func (c *Cluster) HandOver() *Instance {
	c.t.Helper()
	old := c.Master()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for {
		_, err := adminclient.New(old.socket).HandOver(ctx, "", 0)
		if next := c.Master(); next != old { // after a timeout of the order, Master waits for the running jobs
			return next
		}
		// The master stays if no slave answers in time, which happens on a busy machine.
		if ctx.Err() != nil || len(c.running) < 2 {
			c.t.Fatalf("hatest: %s cannot hand over: %v", old.Name, err)
		}
	}
}
