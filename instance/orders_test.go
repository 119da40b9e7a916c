package instance

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/cacheapi"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminserver"
)

// A slave that is asked to pass an order on says at once what the master would:
// its refusal has no way back.
func TestSwitchoverToNobody(t *testing.T) {
	c := newCluster(t)
	key := "failover.key=" + base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{7}, 32))
	a := c.start("a", idle, key)
	expect(t, "a's mastership", a.masters)
	c.start("w", idle, key, "failover.candidate=false")
	w := adminclient.New(c.dir + "/w.sock")
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		if s, err := w.Status(t.Context()); err == nil && s.Master != nil {
			break
		}
		if time.Now().After(end) {
			t.Fatal("w hears no master")
		}
	}
	_, err := w.Switchover(t.Context(), "", patience)
	if e, ok := errors.AsType[*admin.Error](err); !ok || e.Kind != admin.KindRefused || e.Detail != "no other instance may become master" {
		t.Errorf("switchover: %v, want a refusal: no other instance may become master", err)
	}
}

// The API finds out when it runs which of these interfaces there are: a method with a wrong signature
// would only switch an operation off.
var (
	_ interface {
		adminserver.Instance
		AcknowledgeAll(context.Context) ([]string, error)
		AcknowledgeMessages(context.Context, []string) ([]string, string, error)
		CancelSwitchover(context.Context) error
		DrainBy(context.Context, bool, time.Time) error
		WatchSwitchover() func(context.Context, string) error
		adminserver.Forgetter
		adminserver.Historian
		adminserver.Waiter
	} = api{}
	_ interface {
		adminserver.Caches
		adminserver.Comparer
		adminserver.Exporter
	} = cacheapi.API{}
)

// In maintenance a slave may go: the master works on. The master may not.
func TestDrainInMaintenance(t *testing.T) {
	c := newCluster(t)
	c.start("a", idle)
	c.start("b", idle)
	clients := []*adminclient.Client{adminclient.New(c.dir + "/a.sock"), adminclient.New(c.dir + "/b.sock")}
	var master, slave *adminclient.Client
	var name string
	for end := time.Now().Add(patience); slave == nil; time.Sleep(20 * time.Millisecond) {
		for i, client := range clients {
			if s, err := client.Status(t.Context()); err == nil && s.Instance.State == admin.StateMaster && len(s.Peers) == 1 {
				master, slave, name = client, clients[1-i], s.Instance.Name
			}
		}
		if time.Now().After(end) {
			t.Fatal("no master")
		}
	}
	if _, err := slave.Maintenance(t.Context(), time.Hour); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		_, err := slave.Drain(t.Context(), false) // it must have been heard by the master before
		if err == nil {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("drain of the slave: %v", err)
		}
	}
	if s, err := slave.Status(t.Context()); err != nil || s.Instance.State != admin.StateDrained || s.Master == nil || s.Master.Name != name {
		t.Errorf("the slave says %+v, %v", s.Instance, err)
	}
	if _, err := master.Drain(t.Context(), false); err == nil {
		t.Error("the master went too, and nobody works")
	}
}

// Who may not be promoted is told what is missing, and in maintenance at once.
func TestPromoteWithoutVotes(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.start("a", idle, "failover.quorum=2", "failover.voters=a;b", "failover.delay=50", "failover.workload.stop.timeout=100")
	a := adminclient.New(c.dir + "/a.sock")
	const want = "the promotion was not seen in time: 1 vote is heard, 2 votes are needed; if the others are surely dead, and not just out of reach: promote --force"
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		_, err := a.Promote(t.Context(), false)
		if e, ok := errors.AsType[*admin.Error](err); ok && e.Kind == admin.KindTimeout && e.Detail == want {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("promote: %v, want %s", err, want)
		}
	}
	if s, err := a.Status(t.Context()); err != nil || !s.Votes.Agreed {
		t.Errorf("failover.voters names the voters, and status has them as not agreed on: %+v, %v", s.Votes, err)
	}
	if _, err := a.Maintenance(t.Context(), time.Hour); err != nil {
		t.Fatal(err)
	}
	_, err := a.Promote(t.Context(), false)
	if e, ok := errors.AsType[*admin.Error](err); !ok || e.Mend != "interlok-ha maintenance off" {
		t.Errorf("promote in maintenance: %v", err)
	}
}
