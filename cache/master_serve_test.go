package cache

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

func TestStreamsThatEndWithTheCacheAreNotReportedAsBroken(t *testing.T) {
	for closed, want := range map[bool]int{false: 1, true: 0} {
		t.Run(fmt.Sprint("closed=", closed), func(t *testing.T) {
			c := openCache(t).Cache
			c.events.onEvent = func(Event) {}
			c.closed = closed

			c.removeFollower(&follower{cache: c, kind: connSlave})
			if len(c.events.queue) != want {
				t.Errorf("with closed = %v the events are %+v, want %d", closed, c.events.queue, want)
			}
		})
	}
}

func TestPullEndsIfItsHandshakeFails(t *testing.T) {
	for name, c := range map[string]struct {
		writeFails bool
		input      []byte
		want       error
	}{
		"the welcome cannot be sent": {writeFails: true, want: errScriptedWrite},
		"the peer requests nothing":  {input: frameOfNumbers(frame.Ack, 1, 1), want: errMalformed},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t)
			peer := newScriptedConn()
			peer.failNextWrite = c.writeFails
			conn := secure.NewConn(peer, false)

			err := m.serveFollower(t.Context(), conn, readerOf(c.input), m.helloOf(1), connNewMaster)
			if !errors.Is(err, c.want) || len(m.followers) != 0 {
				t.Errorf("error = %v with %d streams left, want %v and none", err, len(m.followers), c.want)
			}
		})
	}
}

// A slave says that it is a witness by a memory limit of 0 in its hello.
func TestOnlyASlaveThatDeclaresNoRoomIsAWitness(t *testing.T) {
	for name, c := range map[string]struct {
		hello func(*hello)
		want  bool
	}{
		"no room":   {asNonCandidate, true},
		"some room": {nil, false},
	} {
		runInBubble(t, name, func(t *testing.T) {
			if got := newSteppedMaster(t).connectSlave(1, c.hello).isWitness; got != c.want {
				t.Errorf("the slave is a witness: %v, want %v", got, c.want)
			}
		})
	}
}

func TestOnlyStreamsOfSlavesAreAnnounced(t *testing.T) {
	for name, c := range map[string]struct {
		kind            connKind
		streams, events int
	}{
		"slave":      {kind: connSlave, streams: 1, events: 1},
		"pull":       {kind: connNewMaster, streams: 1},
		"comparison": {kind: connComparison},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t)
			f := m.connectAs(c.kind, 1)
			m.wantNewEvents(EventConnected, c.events, "after the hello")
			if len(m.followers) != c.streams {
				t.Errorf("%d streams are registered, want %d", len(m.followers), c.streams)
			}

			m.removeFollower(f)
			m.wantNewEvents(EventBroken, c.events, "after the end")
		})
	}
}

func TestNewStreamOfASlaveTakesOverItsVotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		old := m.connectSlave(1)
		if f := m.connectSlave(1); f.votes != 1 || old.votes != 0 || !old.closed {
			t.Errorf("the new stream has %d votes, the old one has %d and is closed: %v, want 1, 0 and true",
				f.votes, old.votes, old.closed)
		}
	})
}

// The master has only its last record in memory. A slave that lacks two records needs a snapshot.
func TestSnapshotIsSentOnlyIfTheSlavesLogCannotBeContinued(t *testing.T) {
	for name, c := range map[string]struct {
		hello    func(*hello)
		snapshot bool
	}{
		"the next record is in memory": {func(h *hello) { h.lastRecord-- }, false},
		"the next record is dropped":   {func(h *hello) { h.lastRecord -= 2 }, true},
		"it wants no copy":             {func(h *hello) { h.lastRecord -= 2; h.noCopy = true }, false},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t)
			m.local.log.Restart(m.Pos().N)
			m.put("k", "v")

			if got := m.connectSlave(1, c.hello).snapshot != nil; got != c.snapshot {
				t.Errorf("the slave gets a snapshot: %v, want %v", got, c.snapshot)
			}
		})
	}
}

// A slave returns after so many terms that the master has forgotten the slave's last one. The slave gets a snapshot,
// and none of its records counts as diverged.
func TestLogBeforeAllRememberedTermsCountsAsCommon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		h := m.helloOf(1, func(h *hello) { h.history = slices.Clone(h.history) })
		for epoch := range uint64(maxRememberedTerms) {
			m.promote(2 + epoch)
		}

		_, w, err := m.addFollower(secure.NewConn(newScriptedConn(), false), h, connSlave)
		if err != nil {
			t.Fatal(err)
		}
		if !w.snapshot || w.lastCommonRecord != h.lastRecord {
			t.Errorf("snapshot = %v after the common record %d, want true and %d",
				w.snapshot, w.lastCommonRecord, h.lastRecord)
		}
	})
}

func TestBrokenStreamIsKeptOnlyWhileSynchronousPutsWaitForIt(t *testing.T) {
	for name, c := range map[string]struct {
		config  func(*Config)
		connect func(*instance, byte, ...func(*hello)) *follower
		want    int
	}{
		"in sync":      {synchronous, (*instance).slaveInSync, 1},
		"not in sync":  {synchronous, (*instance).connectSlave, 0},
		"asynchronous": {nil, (*instance).slaveInSync, 0},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, c.config)
			m.removeFollower(c.connect(m, 1))
			if len(m.followers) != c.want || m.slavesInSync != c.want {
				t.Errorf("%d streams remain, %d in sync, want %d of each", len(m.followers), m.slavesInSync, c.want)
			}
		})
	}
}

// A master serves at most maxFollowers streams, and refuses further ones with errBusy.
func TestFollowersAreBounded(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)
	c := a.Cache
	connect := func(id int) (*follower, error) {
		h := hello{mode: modeFollow, cluster: clusterTag(c.cfg.Cluster)}
		h.instance = InstanceID{byte(id), byte(id >> 8), 1}
		f, _, err := c.addFollower(secure.NewConn(newScriptedConn(), false), &h, connSlave)
		return f, err
	}

	var all []*follower
	for id := range maxFollowers {
		f, err := connect(id)
		if err != nil {
			t.Fatalf("slave %d of %d: %v", id+1, maxFollowers, err)
		}
		all = append(all, f)
	}
	if len(all) != 256 {
		t.Errorf("%d are served, want 256", len(all))
	}

	if _, err := connect(maxFollowers); !errors.Is(err, errBusy) {
		t.Errorf("one more: %v, want %v", err, errBusy)
	}

	c.mu.Lock()
	delete(c.followers, all[0])
	c.mu.Unlock()
	if _, err := connect(maxFollowers); err != nil {
		t.Errorf("one more, when another has left: %v", err)
	}

	c.mu.Lock()
	clear(c.followers)
	c.mu.Unlock()
}
