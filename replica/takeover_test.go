package replica

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
)

func TestSuccessorContactsNoPeerOnlyIfItHasTheWholeSealedLog(t *testing.T) {
	for _, c := range []struct {
		name        string
		hasFollowed bool
		endIsKnown  bool
		wantPull    bool
	}{
		{name: "it has the whole log", hasFollowed: true, endIsKnown: true},
		{name: "it lacks records", endIsKnown: true, wantPull: true},
		{name: "the end is not certain", hasFollowed: true, wantPull: true},
		{name: "its copy is empty and the end is not certain", wantPull: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := cachetest.NewLab(cachetest.LabConfig{Caches: []cache.Spec{{Name: "orders", Eternal: true}}})
				defer l.Close()
				master, successor := l.Start("a"), l.Start("b")
				l.Crown(master, 5)
				if c.hasFollowed {
					l.Follow(successor, master)
				}

				sealed := master.Cache.Seal()
				if c.hasFollowed {
					awaitPosition(t, successor.Cache, sealed)
				}
				e := election.Event{Epoch: 6, Addrs: []netip.AddrPort{master.Addr}}
				if c.endIsKnown {
					e.To = heartbeat.LogPos(sealed)
				}

				r := New(Config{})
				r.cache = successor.Cache.Internal()
				if got := r.pullLog(e); got != sealed {
					t.Errorf("position after the pull = %v, want %v", got, sealed)
				}

				// When the new master contacts a peer, that peer promises to follow the new term. So a promise for the
				// new epoch shows that the peer was contacted.
				if pulled := master.Cache.Internal().Promised().Epoch == e.Epoch; pulled != c.wantPull {
					t.Errorf("contacted the peer = %v, want %v", pulled, c.wantPull)
				}
			})
		})
	}
}

// awaitPosition lets virtual time pass until a copy has reached the given position.
func awaitPosition(t *testing.T, c *cache.Cache, want cache.Pos) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); c.Pos() != want; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the slave is at %v, want %v", c.Pos(), want)
		}
	}
}
