package cache

import (
	"testing"
	"time"
)

// a and b share the first term. Then a writes without b, and later takes the copy of b, which went on without a.
func TestLostTerms(t *testing.T) {
	commitAlone := func(a *instance) {
		a.promote(2)
		a.SetVoters(alone())
		a.put("k", "v")
	}
	for _, tt := range []struct {
		name   string
		config func(*Config)
		write  func(a *instance)
		want   int
	}{
		{"a term with commits", byQuorum, commitAlone, 1},
		{"no quorum", synchronous, commitAlone, 1},
		{"no quorum, within a term", synchronous, func(a *instance) { a.put("k", "v") }, 1},
		{"no quorum, nobody relies on commits", nil, commitAlone, 0},
		{"nobody relies on commits", func(cfg *Config) { cfg.Quorum = true }, commitAlone, 0},
		{"the committed end of a term", byQuorum, func(a *instance) { a.SetVoters(alone()); a.put("k", "v") }, 1},
		{"the uncommitted end of a term", byQuorum, func(a *instance) {
			a.SetVoters(withVoters())
			a.pendingPut("k", "v")
		}, 0},
		{"a term without commits", byQuorum, func(a *instance) {
			a.SetVoters(withVoters())
			a.promote(2)
			a.SetVoters(withVoters())
			a.pendingPut("k", "v")
		}, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			a, b := start(t, "a", tt.config), start(t, "b", tt.config)
			a.promote(1)
			a.SetVoters(alone())
			a.lead(1, b)
			a.awaitAck(b)
			a.SetVoters(withVoters()) // the record that b has left is not committed
			b.Release()
			await(t, "b has left", func() bool { return len(a.Status().Followers) == 0 })
			tt.write(a)
			b.promote(3)
			a.Follow(b.term(3), b.Addr())
			await(t, "the entry has diverged", func() bool { return a.saw(EventOrphans) > 0 })
			if got := a.saw(EventMaybeLost); got != tt.want {
				t.Errorf("%d warnings of a loss, want %d", got, tt.want)
			}
		})
	}
}

// A slave learns the commit point even from a master that never pauses, and still has it after a crash.
func TestSlaveStoresTheCommitPoint(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	neverIdle := func(cfg *Config) { byQuorum(cfg); cfg.SocketTimeout = time.Hour }
	a, b := start(t, "a", neverIdle), start(t, "b", durableIn(dir))
	a.SetVoters(withVoters(b))
	a.promote(1)
	a.lead(1, b)
	a.put("k", "v")
	want := a.Pos().N
	await(t, "the commit point is stored", func() bool {
		a.put("busy", "v")
		v, _ := b.disk.readPositionFile(committedFileName)
		return v.Pos.N >= want
	})
	if got := opened(t, durableIn(crashed(t, dir))).local.knownCommitPoint; got < want {
		t.Errorf("after a crash the commit point is %d, want at least %d", got, want)
	}
}
