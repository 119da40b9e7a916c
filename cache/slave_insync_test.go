package cache

import (
	"testing"
	"time"
)

func TestCaughtUpHoldsForAMasterAndForItsCurrentSlaves(t *testing.T) {
	for name, c := range map[string]struct {
		isMaster bool
		stream   stream
		want     bool
	}{
		"master":            {isMaster: true, want: true},
		"caught up":         {stream: stream{mode: modeFollow, state: stateCaughtUp}, want: true},
		"without a copy":    {stream: stream{mode: modeFollow, state: stateNoCopy}, want: true},
		"catching up":       {stream: stream{mode: modeFollow, state: stateCatchingUp}},
		"level with a peer": {stream: stream{mode: modePull, state: stateCaughtUp}},
		"disconnected":      {},
	} {
		cache := idleCache()
		cache.isMaster = c.isMaster
		cache.stream = c.stream
		if got := cache.CaughtUp(); got != c.want {
			t.Errorf("%s: CaughtUp = %v, want %v", name, got, c.want)
		}
	}
}

func TestOnlyAListedAndConfirmedSlaveIsSurelyInSync(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Cache)
		want   time.Duration
	}{
		"listed and confirmed": {func(*Cache) {}, time.Minute + 800*time.Millisecond},
		"not listed":           {func(c *Cache) { c.local.inSync = []InstanceID{{2}} }, 0},
		"never confirmed":      {func(c *Cache) { c.stream.confirmedAckAt = 0 }, 0},
		"asynchronous":         {func(c *Cache) { c.synchronous = false }, 0},
		"master":               {func(c *Cache) { c.isMaster = true }, 0},
	} {
		cache := idleCache()
		cache.cfg.Instance = InstanceID{1}
		cache.cfg.SocketTimeout = time.Second
		cache.synchronous = true
		cache.local.inSync = []InstanceID{{1}}
		cache.stream.confirmedAckAt = time.Minute

		c.change(cache)
		if _, _, got := cache.Standing(); got != c.want {
			t.Errorf("%s: surely in sync until %v, want %v", name, got, c.want)
		}
	}
}

func TestCopyReportsASnapshotAndWithAQuorumTheCatchingUp(t *testing.T) {
	needSnapshot := func(c *Cache) {
		c.copyState = copyAwaitsSnapshot
		c.snapshotEntriesReceived = 7
		c.snapshotEntriesExpected = 9
	}

	for name, c := range map[string]struct {
		change func(*Cache)
		want   CopyProgress
	}{
		"catching up":      {func(*Cache) {}, CopyProgress{Copying: true, Taken: 3, Entries: 20}},
		"snapshot":         {needSnapshot, CopyProgress{Copying: true, Taken: 7, Entries: 9}},
		"caught up":        {func(c *Cache) { c.stream.state = stateCaughtUp }, CopyProgress{}},
		"pull from a peer": {func(c *Cache) { c.stream.mode = modePull }, CopyProgress{}},
		"no quorum":        {func(c *Cache) { c.cfg.Quorum = false }, CopyProgress{}},
	} {
		cache := idleCache()
		cache.cfg.Quorum = true
		cache.local.log.Restart(13)
		cache.stream = stream{mode: modeFollow, state: stateCatchingUp, ownLastAtStart: 10, masterLastAtStart: 30}

		c.change(cache)
		if got := cache.Copy(); got != c.want {
			t.Errorf("%s: Copy = %+v, want %+v", name, got, c.want)
		}
	}
}

func TestWasLevelFindsTheMasterByIDOrNameWithinTwoPings(t *testing.T) {
	cache := idleCache()
	id := InstanceID{1}
	level := time.Now()
	cache.caughtUpWithMaster = caughtUpMark{id: id, name: "a", caughtUpAt: level}
	tolerance := 2 * cache.pingInterval()

	for _, c := range []struct {
		id, name string
		later    time.Duration
		want     bool
	}{
		{id: id.String(), name: "b", want: true},
		{name: "a", want: true},
		{name: "b"},
		{name: "a", later: tolerance, want: true},
		{name: "a", later: tolerance + 1},
	} {
		if got := cache.WasLevel(c.id, c.name, level.Add(c.later)); got != c.want {
			t.Errorf("WasLevel(%q, %q) for %v later = %v, want %v", c.id, c.name, c.later, got, c.want)
		}
	}
}

func TestWasLevelFindsThePeersAtTheSamePositionAfterABarrier(t *testing.T) {
	cache := idleCache()
	before := time.Now()
	offered := []*session{
		{welcome: welcome{name: "level", term: Reign{Epoch: 1}, lastRecord: 5}},
		{welcome: welcome{name: "ahead", term: Reign{Epoch: 1}, lastRecord: 6}},
	}
	cache.noteCaughtUpWithPeers(offered, Pos{Epoch: 1, N: 5})

	for name, want := range map[string]bool{"level": true, "ahead": false} {
		if got := cache.WasLevel("", name, before); got != want {
			t.Errorf("WasLevel for the peer %q = %v, want %v", name, got, want)
		}
	}
}
