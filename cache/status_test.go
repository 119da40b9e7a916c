package cache

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestStatusShowsAStallOnlyWhileTheMasterWaitsForACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, byQuorum)
		wantAfterASecond := func(situation string, want time.Duration) {
			t.Helper()
			time.Sleep(time.Second)
			if got := a.Status().Stalled; got != want {
				t.Errorf("Stalled %s = %v, want %v", situation, got, want)
			}
		}
		wantAfterASecond("without a write", 0)

		// A running master checks its commits periodically. Here SetVoters causes that check.
		a.putUncommitted("k", "1")
		a.SetVoters(withVoters())
		wantAfterASecond("with an uncommitted write", time.Second)

		a.Release()
		wantAfterASecond("on a former master", 0)
	})
}

// The cache has room for seven entries, and for 6 MiB.
func TestStatusShowsACacheAsFullAtEitherLimit(t *testing.T) {
	for _, tt := range []struct {
		name string
		keys []string
		size int
		want bool
	}{
		{"below both limits", []string{"a"}, 1, false},
		{"at the limit of entries", strings.Split("abcdefg", ""), 1, true},
		{"near the limit of memory", strings.Split("abcdef", ""), 950 << 10, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := openMaster(t, withDefaultSpec(Spec{MaxEntries: 7}))
			a.write(strings.Repeat("v", tt.size), asFinished, tt.keys...)

			if got := a.Status().Caches[0].Full; got != tt.want {
				t.Errorf("Full %s = %v, want %v", tt.name, got, tt.want)
			}
		})
	}
}

func TestStatusListsOnlySlavesAsFollowers(t *testing.T) {
	a := openMaster(t)
	for name, kind := range map[string]connKind{"slave": connSlave, "successor": connNewMaster, "disk": connDisk} {
		a.followers[&follower{cache: a.Cache, kind: kind, Follower: Follower{Name: name}}] = struct{}{}
	}

	if got := a.Status().Followers; len(got) != 1 || got[0].Name != "slave" {
		t.Errorf("Followers = %+v, want only the slave", got)
	}
}

func TestStatusDescribesNoStreamWithoutAMaster(t *testing.T) {
	a := openCache(t, func(cfg *Config) { cfg.NoCopy = true })

	if got := a.Status().Following; got != (Following{}) {
		t.Errorf("Following = %+v, want the zero value", got)
	}
}

func TestStatusCountsTheRecordsThatASlavesCopyLacks(t *testing.T) {
	for _, tt := range []struct {
		name   string
		ahead  int // the master's last known record, relative to the slave's
		noCopy bool
		want   uint64
	}{
		{"behind the master", 3, false, 3},
		{"ahead of the master's last report", -1, false, 0},
		{"without a copy", 3, true, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := openMaster(t)
			a.Follow(Reign{Epoch: 2, Instance: InstanceID{1}}, netip.AddrPort{})
			a.cfg.NoCopy = tt.noCopy
			a.stream.masterLastRecord = uint64(int(a.Pos().N) + tt.ahead)

			if got := a.Status().Following.Behind; got != tt.want {
				t.Errorf("Behind of a slave %s = %d, want %d", tt.name, got, tt.want)
			}
		})
	}
}

func TestSlaveGreetingsOmitsSilentAndDisconnectedSlaves(t *testing.T) {
	c := openCache(t).Cache
	for _, f := range []*follower{{greeting: "connected"}, {greeting: "gone", closed: true}, {}} {
		c.followers[f] = struct{}{}
	}

	wantKeysInAnyOrder(t, "SlaveGreetings", c.Internal().SlaveGreetings(), "connected")
}
