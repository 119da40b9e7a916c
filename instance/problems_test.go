package instance

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// Two instances with one name are one, for as long as both live.
func TestClonesAreTold(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.start("a", idle)
	clone := c.config("a")
	clone.Set = append(clone.Set, "failover.state.dir="+c.dir+"/clone")
	clone.SocketPath = c.dir + "/clone.sock"
	c.run(clone, idle)
	c.tells(clone, admin.ProblemClone)
}

// A copy of the cache that cannot be kept on disk is a problem as long as that lasts.
func TestDiskFaultIsTold(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	cfg := c.config("a")
	if err := os.MkdirAll(c.dir+"/a/cache.next/in the way", 0o700); err != nil {
		t.Fatal(err)
	}
	c.run(cfg, idle)
	c.tells(cfg, admin.ProblemDisk)
}

// A copy of another cluster is set aside. Its entries are a problem until the file is gone.
func TestSetAsideIsTold(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	cfg := c.config("a")
	dir := c.dir + "/a"
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	other, err := cache.Open(cache.Config{Cluster: "misspelt", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0"), Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	named, err := other.Named(cache.DefaultName)
	ctx, stop := context.WithCancel(t.Context())
	stop()
	err = errors.Join(err, other.Promote(cache.Reign{Epoch: 1, Instance: other.Instance()}), named.PutInFlight(ctx, "order-17", nil), other.Run(ctx))
	if err != nil {
		t.Fatal(err)
	}
	c.run(cfg, idle)
	c.tells(cfg, admin.ProblemDisk)
	if _, err := os.Stat(dir + "/cache.aside"); err != nil {
		t.Error(err)
	}
}

// tells waits until an instance's status has a problem of that code.
func (c *cluster) tells(cfg Config, code string) {
	c.t.Helper()
	for range 200 {
		st, err := adminclient.New(cfg.SocketPath).Status(c.t.Context())
		if err == nil && slices.ContainsFunc(st.Problems, func(p admin.Finding) bool { return p.Code == code }) {
			return
		}
		time.Sleep(patience / 200)
	}
	c.t.Errorf("status never has the problem %s", code)
}

// An address that has just changed is no problem: the cache follows.
func TestNewAddressIsNoProblem(t *testing.T) {
	n := newCluster(t).node("a", idle)
	defer n.close()
	before := netip.MustParseAddr("127.0.0.9")
	n.cacheAddr.Store(&before)
	if list := n.facts(election.View{}).Problems(); len(list) > 0 || list == nil { // nil is no field in the status
		t.Errorf("problems before the cache has tried to follow: %#v", list)
	}
}

// If no instance can work, the witness reports that the service is down.
func TestWitnessSeesServiceDown(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	cfg := c.config("w")
	cfg.Set = append(cfg.Set, "failover.candidate=false")
	c.run(cfg, idle)
	c.tells(cfg, admin.ProblemServiceDown)
}
