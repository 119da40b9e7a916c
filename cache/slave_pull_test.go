package cache

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/gossip"
	"github.com/interlok-ha/interlok-ha/cache/internal/port"
)

// followedTerm is the term of the master in these tests.
var followedTerm = Reign{Epoch: 1, Instance: InstanceID{9}}

// idleSlave returns an idleCache that follows a master.
func idleSlave() *Cache {
	c := idleCache()
	c.masterTerm = followedTerm
	c.promisedTerm = followedTerm
	c.masterAddr = netip.MustParseAddrPort("127.0.0.1:1")
	return c
}

func TestPullsBeginWhenTheMasterHasBeenLostForASecond(t *testing.T) {
	for _, tt := range []struct {
		name string
		err  error
		want time.Duration
	}{
		{"a broken stream", io.EOF, firstPullDelay},
		{"a silent stream", os.ErrDeadlineExceeded, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := idleSlave()
			c.onMasterLost(tt.err)
			time.Sleep(firstPullDelay / 2)
			c.onMasterLost(io.EOF) // A further failed dial must not postpone the pulls.

			if !c.pull.wanted || c.pull.dueAt != tt.want {
				t.Errorf("after %s the pulls are %+v, want them due at %v", tt.name, c.pull, tt.want)
			}
		})
	}
}

func TestNoPullBeginsForAMasterThatIsNoLongerFollowed(t *testing.T) {
	c := idleSlave()
	c.unfollow()
	c.onMasterLost(context.Canceled)
	if c.pull.wanted {
		t.Error("the slave pulls, want no pulls without a master")
	}
}

func TestLateWelcomeOfAFormerMasterLeavesThePulls(t *testing.T) {
	c := idleSlave()
	c.startPulls(0)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	err := c.onMasterAccepted(ctx, &hello{})
	if !errors.Is(err, context.Canceled) || !c.pull.wanted {
		t.Errorf("got error %v and pulls %+v, want context.Canceled and pulls that continue", err, c.pull)
	}
}

func TestHelloIsStaleIfAPullHasChangedTheCopy(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*Cache)
		want   error
	}{
		{"no change", func(*Cache) {}, nil},
		{"new records", func(c *Cache) { c.local.log.Restart(7) }, errStaleOffer},
		{"a damaged frame", func(c *Cache) { c.detachAfterError() }, errStaleOffer},
	} {
		c := idleSlave()
		c.startPulls(0)
		tt.change(c)

		err := c.onMasterAccepted(t.Context(), &hello{})
		if !errors.Is(err, tt.want) || c.pull.wanted {
			t.Errorf("after %s: got error %v and pulls %+v, want %v and no pulls", tt.name, err, c.pull, tt.want)
		}
	}
}

func TestStoppingThePullsDetachesOnlyAStreamFromASlave(t *testing.T) {
	for pulledTerm, want := range map[Reign]streamState{followedTerm: stateDisconnected, {}: stateCatchingUp} {
		c := idleSlave()
		c.stream = stream{state: stateCatchingUp, pulledTerm: pulledTerm}
		c.stopPulls()
		if c.stream.state != want {
			t.Errorf("state of a stream that pulls the term %v = %d, want %d", pulledTerm, c.stream.state, want)
		}
	}
}

func TestStateOfTheCopyDecidesAboutPulls(t *testing.T) {
	for state, want := range map[copyState]string{
		copyUsable:         "",
		copyAwaitsSnapshot: stuckForSnapshot,
		copyDamaged:        stuckForSnapshot,
		copyTooLarge:       stuckForMemory,
	} {
		c := idleSlave()
		c.copyState = state
		allowed, stuck := c.mayPull(followedTerm)
		if stuck != want || allowed != (want == "") {
			t.Errorf("mayPull in state %d = %v, %q, want the reason %q", state, allowed, stuck, want)
		}
	}
}

func TestTimeWithoutNewRecordsIsReportedOnlyBetweenPulls(t *testing.T) {
	for _, tt := range []struct {
		name       string
		through    string
		pulledTerm Reign
		want       time.Duration
	}{
		{"without a source", "", Reign{}, 0},
		{"during a pull", "b", followedTerm, 0},
		{"between pulls", "b", Reign{}, 3 * time.Second},
	} {
		c := idleSlave()
		c.pull.sourceName = tt.through
		c.pull.lastRecordsAt = 2 * time.Second
		c.stream.pulledTerm = tt.pulledTerm
		if got := c.unchangedDespitePulls(5 * time.Second); got != tt.want {
			t.Errorf("%s the time without new records is %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestCancelledPullLeavesTheStatusAlone(t *testing.T) {
	c := idleSlave()
	c.copyState = copyDamaged
	ctx, cancel := context.WithCancel(t.Context())

	c.pullOnce(ctx, newPuller(c, ""))
	if c.pull.stuckReason != stuckForSnapshot {
		t.Fatalf("reason of a damaged copy = %q, want %q", c.pull.stuckReason, stuckForSnapshot)
	}

	cancel()
	c.stopPulls()
	c.pullOnce(ctx, newPuller(c, ""))
	if c.pull.stuckReason != "" {
		t.Errorf("reason after the pulls were stopped = %q, want none", c.pull.stuckReason)
	}
}

func TestPeerThatFailsAfterItsFirstAnswerIsNoSource(t *testing.T) {
	peer := start(t, "b", nil)
	peer.promote(1)
	peer.put("k", "v")

	a := notRun(t, "")
	dials := 0
	a.dialer = port.NewDialer(func(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
		dials++
		if dials > 1 {
			return nil, os.ErrDeadlineExceeded
		}
		return port.Host{}.Dial(ctx, to)
	})

	p := newPuller(a.Cache, "")
	p.pullFromPeer(t.Context(), gossip.Member{Instance: peer.Instance(), Addr: peer.Addr()}, peer.term(1))
	if dials != 2 || p.source != nil {
		t.Errorf("after %d dials the source is %+v, want 2 dials and no source", dials, p.source)
	}
}
