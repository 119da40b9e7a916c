package instance

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// startPings starts an instance of the 3.3 design.
func (c *cluster) startPings(name string, work func(ctx context.Context, m *Master) error) *instance {
	cfg := c.config(name)
	cfg.Set = []string{
		"failover.name=" + name,
		fmt.Sprint("failover.cluster=run-", c.port),
		"failover.interface=lo",
		"failover.state.dir=" + c.dir + "/" + name,
		"failover.multicast.group=239.201.3.3",
		fmt.Sprint("failover.multicast.port=", c.port),
		"failover.cache.group=239.201.3.4",
		fmt.Sprint("failover.cache.port=", c.cachePort),
		"failover.ping.interval.seconds=200ms",
		"failover.instance.timeout.seconds=1s",
	}
	return c.run(cfg, work)
}

// In the 3.3 design to stop the work by the API is a failover: the other's work
// begins, with what was in flight, and the first one is a slave.
func TestRunPositions(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	open := make(chan struct{}, 8)
	a := c.startPings("a", func(ctx context.Context, m *Master) error {
		return m.Profiler().Workflow("orders").Do(ctx, "left", func(ctx context.Context) error {
			open <- struct{}{}
			<-ctx.Done()
			return ctx.Err()
		})
	})
	first := expect(t, "a's mastership", a.masters)
	if first.Token() != "" || first.Epoch() != 0 || !first.Open() {
		t.Errorf("token %q, epoch %d, open %v; want none, 0, true", first.Token(), first.Epoch(), first.Open())
	}
	expect(t, "a's work", open)
	b := c.startPings("b", idle)
	client := adminclient.New(c.dir + "/a.sock")
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	status := func() admin.Status {
		t.Helper()
		s, err := client.Status(ctx)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	for s := status(); len(s.PromotionOrder) == 0 || s.Cache == nil || len(s.Cache.InSync) == 0; s = status() {
		time.Sleep(10 * time.Millisecond)
	}

	verified, err := client.CacheVerify(ctx, admin.DefaultCache)
	if err != nil {
		t.Fatal(err)
	}
	if copies, want := verified.Copies, status().Peers[0].Name; len(copies) != 2 || copies[1].Instance != want {
		t.Errorf("the compared copies are %+v, want those of a and %s", copies, want)
	}

	listed, err := client.Members(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if own := listed.Members[0]; own.Name != "a" || !strings.HasPrefix(own.Address, "127.0.0.1:") {
		t.Errorf("the first member is %+v, want a at 127.0.0.1", own)
	}

	if _, err := client.HandOver(ctx, "c", 0); admin.KindOf(err) != admin.KindUnknown {
		t.Errorf("switchover to c = %v, want an error about an unknown instance", err)
	}
	if _, err := client.HandOver(ctx, "b", 0); err != nil {
		t.Fatal(err)
	}
	next := expect(t, "b's mastership", b.masters)
	if left := next.InFlight(); len(left) != 1 || left[0].ID != "left" {
		t.Errorf("in flight %+v, want the message that was left", left)
	}
	if s := status(); s.Instance.State != admin.StateSlave || s.Master == nil {
		t.Errorf("a is %s, master %v", s.Instance.State, s.Master)
	}
	select {
	case err := <-a.ended:
		t.Errorf("a ended: %v", err)
	default:
	}
	b.stop()
	if err := expect(t, "b's end", b.ended); err != nil {
		t.Error(err)
	}
	expect(t, "a's next mastership", a.masters)
}
