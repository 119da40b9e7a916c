package cache

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// byQuorum makes the default cache synchronous, with commits by a quorum in memory.
func byQuorum(cfg *Config) {
	synchronous(cfg)
	cfg.Quorum = true
}

// durableIn is byQuorum with commits on disk.
func durableIn(dir string) func(*Config) {
	return func(cfg *Config) {
		byQuorum(cfg)
		cfg.Dir = dir
		cfg.Durable = true
	}
}

// opened returns a cache that is not run. So it writes to its disk only when the test calls disk.save.
func opened(t *testing.T, change func(*Config)) *instance {
	t.Helper()
	cfg := Config{Cluster: "test", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0")}
	change(&cfg)
	c, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &instance{Cache: c, t: t}
}

// alone returns voters of which the master's own vote is a quorum.
func alone() Voters { return Voters{Seq: 1, Quorum: 1, Own: 1} }

// withVoters returns voters with a quorum of two: the master, and these slaves.
func withVoters(slaves ...*instance) Voters {
	v := Voters{Seq: 1, Quorum: 2, Own: 1, Slaves: map[InstanceID]int{}}
	for _, s := range slaves {
		v.Slaves[s.Instance()] = 1
	}
	return v
}

// lead makes the slaves follow this master, and waits until they are in sync.
func (i *instance) lead(epoch uint64, slaves ...*instance) {
	i.t.Helper()
	for _, s := range slaves {
		s.Follow(i.term(epoch), i.Addr())
		i.awaitAck(s)
	}
}

// awaitAck waits until the slave is in sync and has acknowledged the whole log.
func (i *instance) awaitAck(slave *instance) {
	i.t.Helper()
	await(i.t, "an acknowledgement of the whole log", func() bool {
		return slices.ContainsFunc(i.Status().Followers, func(f Follower) bool {
			return f.Instance == slave.Instance() && f.InStep && f.Behind == 0
		})
	})
}

func (i *instance) readCommitPoint() (n uint64) {
	i.mu1(func(*replica) { n = i.commitPoint })
	return n
}

// waiters returns how many calls wait for a commit.
func (i *instance) waiters() (n int) {
	i.mu1(func(*replica) {
		for _, g := range slices.Concat(i.putGroups, i.fenceGroups) {
			n += g.waiters
		}
		n += i.waitingReads
	})
	return n
}

// waiting starts a call and returns when it waits for a commit. The channel delivers its result.
func (i *instance) waiting(call func(context.Context) error) <-chan error {
	i.t.Helper()
	before := i.waiters()
	done := make(chan error, 1)
	go func() { done <- call(i.t.Context()) }()
	await(i.t, "the call waits", func() bool { return i.waiters() > before || len(done) > 0 })
	if len(done) > 0 {
		i.t.Fatalf("the call did not wait for a commit, and returned %v", <-done)
	}
	return done
}

func (i *instance) pendingPut(key, value string) <-chan error {
	i.t.Helper()
	return i.waiting(func(ctx context.Context) error { return i.named().Put(ctx, key, []byte(value)) })
}

// ends checks the result of a call that [instance.waiting] has started.
func ends(t *testing.T, done <-chan error, want error) {
	t.Helper()
	select {
	case err := <-done:
		if !errors.Is(err, want) {
			t.Fatalf("the call returned %v, want %v", err, want)
		}
	case <-time.After(time.Minute):
		t.Fatalf("the call still waits, want %v", want)
	}
}

func (i *instance) wantUncommitted(why string) {
	i.t.Helper()
	if safe, last := i.readCommitPoint(), i.Pos().N; safe >= last {
		i.t.Fatalf("record %d is committed, although %s", last, why)
	}
}

func TestOnlyVotersCount(t *testing.T) {
	system.MostlyWaits(t)
	a, voter, spare := start(t, "a", byQuorum), start(t, "b", byQuorum), start(t, "d", byQuorum)
	a.SetVoters(withVoters(voter))
	a.promote(1)
	a.lead(1, spare)
	put := a.pendingPut("k", "v")
	a.awaitAck(spare)
	a.wantUncommitted("only a spare has it")
	a.lead(1, voter)
	ends(t, put, nil)

	v := withVoters(spare)
	v.Seq = 2
	a.SetVoters(v)
	spare.Release()
	await(t, "the new voter is out of sync", func() bool { return a.saw(EventOutOfStep) > 0 })
	put = a.pendingPut("k", "w")
	a.awaitAck(voter)
	a.wantUncommitted("only a former voter has it")
	a.lead(1, spare)
	ends(t, put, nil)
}

func TestVotesOfTheMasterAlone(t *testing.T) {
	for name, c := range map[string]struct {
		voters  Voters
		commits bool
	}{
		"no voters yet":          {Voters{}, false},
		"too few":                {Voters{Seq: 1, Quorum: 2, Own: 1}, false},
		"two votes":              {Voters{Seq: 1, Quorum: 2, Own: 2}, true},
		"a vote could be lent":   {Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1}, false},
		"a vote is lent":         {Voters{Seq: 1, Quorum: 2, Own: 1, Lent: 1, Lendable: 1}, true},
		"too few votes are lent": {Voters{Seq: 1, Quorum: 3, Own: 1, Lent: 1, Lendable: 2}, false},
		"forced":                 {Voters{Seq: 1, Quorum: 2, Own: 1, Forced: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			a := opened(t, durableIn(t.TempDir()))
			a.SetVoters(c.voters)
			a.promote(1)
			put := a.pendingPut("k", "v") // in each case it waits for the master's disk
			a.disk.save(false)
			if c.commits {
				ends(t, put, nil)
			} else {
				a.wantUncommitted("the votes are no quorum")
			}
		})
	}
}

// A master and a slave have an entry of the last term on disk. That does not commit it, until both have a record of
// the new term there too.
func TestOnlyRecordsOfTheOwnTermCommit(t *testing.T) {
	a := opened(t, durableIn(t.TempDir()))
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1})
	a.promote(1)
	put := a.pendingPut("k", "v")
	a.disk.save(false)
	inherited := a.Pos().N
	a.Release()
	ends(t, put, ErrOutcome)

	a.promote(2)
	slave := &follower{cache: a.Cache, votes: 1}
	keeps := func(n uint64) (counted uint64) {
		a.mu1(func(*replica) {
			a.followers[slave] = struct{}{}
			slave.advanceVotedRecord(n)
			a.releaseCommitted()
			counted = a.lastRecordWithQuorum(0)
			delete(a.followers, slave)
		})
		return counted
	}
	term := a.waiting(a.AwaitTerm)
	a.disk.save(false)
	if n := keeps(inherited); n != 0 || a.waiters() != 1 {
		t.Fatalf("record %d of the last term counts, and %d calls wait", n, a.waiters())
	}
	if e, ok := a.named().Get("k"); ok {
		t.Errorf("the master shows %q, which is not committed", e.Value)
	}
	keeps(a.Pos().N)
	ends(t, term, nil)
	if _, ok := a.named().Get("k"); !ok {
		t.Error("the entry is committed with the new term, and still hidden")
	}
}

// The election changes the voters, borrows votes and returns them by what Commits reports.
func TestCommitsReport(t *testing.T) {
	system.MostlyWaits(t)
	a, b := start(t, "a", byQuorum), start(t, "b", byQuorum)
	a.SetVoters(withVoters(b))
	a.promote(1)
	await(t, "the copies lag", func() bool { return a.Commits().Lagging })
	if c := a.Commits(); c.Needed || c.Seq != 1 || !slices.Equal(c.Complete, []InstanceID{a.Instance()}) {
		t.Errorf("without a slave and a caller: %+v", c)
	}
	put := a.pendingPut("k", "v")
	await(t, "votes are needed", func() bool { return a.Commits().Needed })
	a.lead(1, b)
	ends(t, put, nil)
	await(t, "the copies keep up", func() bool {
		c := a.Commits()
		return !c.Lagging && !c.Needed && slices.Contains(c.Complete, b.Instance())
	})
	a.Release()
	if c := a.Commits(); c.Seq != 0 {
		t.Errorf("after the term: %+v", c)
	}
}

// Even in memory, a master that goes on alone acknowledges only what outlasts its crash.
func TestLentVotesCountForTheDisk(t *testing.T) {
	a := opened(t, keptBy(t.TempDir(), false))
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lent: 1, Lendable: 1})
	a.promote(1)
	put := a.pendingPut("k", "v")
	a.disk.save(false)
	ends(t, put, nil)
}

// Work that does not read the cache must not keep the other copy from taking over.
func TestOnlyReadersBorrow(t *testing.T) {
	system.MostlyWaits(t)
	a := start(t, "a", byQuorum)
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1})
	a.promote(1)
	if err := a.AwaitSlaves(t.Context()); !errors.Is(err, ErrNoReplica) || a.Commits().Needed {
		t.Fatalf("%v, and %+v", err, a.Commits())
	}
	read := a.waiting(a.AwaitTerm)
	await(t, "the votes are needed", func() bool { return a.Commits().Needed })
	a.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1, Lent: 1, Lendable: 1})
	ends(t, read, nil)
}

// The value that a swap has found may be a write of the last master that the next one lacks.
func TestSwapRefusalWaitsForTheTerm(t *testing.T) {
	a := opened(t, byQuorum)
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1})
	a.promote(1)
	swap := a.waiting(func(ctx context.Context) error { return a.named().Swap(ctx, "k", []byte("old"), nil) })
	a.SetVoters(Voters{Seq: 2, Quorum: 1, Own: 1})
	ends(t, swap, ErrChanged)
}

// The borrowed votes never come, as if the witness hung.
func TestReadGivesUpWithoutALoan(t *testing.T) {
	a := start(t, "a", func(cfg *Config) {
		byQuorum(cfg)
		cfg.SocketTimeout = 5 * time.Millisecond
	})
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1})
	a.promote(1)
	if _, _, err := a.named().Read(t.Context(), "k"); !errors.Is(err, ErrNoReplica) {
		t.Error(err)
	}
}

// A silent slave in sync delays a commit that has its quorum, unless it is a witness.
func TestCommitDoesNotWaitForAWitness(t *testing.T) {
	for _, witness := range []bool{true, false} {
		patient := func(cfg *Config) { byQuorum(cfg); cfg.SocketTimeout = time.Hour }
		a, b := start(t, "a", patient), start(t, "b", patient)
		far := start(t, "c", func(cfg *Config) { patient(cfg); cfg.Follower = witness })
		a.SetVoters(withVoters(b, far))
		a.promote(1)
		a.lead(1, b, far)
		far.Release()
		a.write("v", false, "k")
		a.awaitAck(b)
		if committed := a.readCommitPoint() == a.Pos().N; committed != witness {
			t.Errorf("witness %v: committed %v", witness, committed)
		}
	}
}

func TestVotesAreNeededOnlyIfTheSlaveIsBehind(t *testing.T) {
	for _, ownDiskHangs := range []bool{true, false} {
		a := opened(t, durableIn(t.TempDir()))
		a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1})
		a.promote(1)
		a.disk.save(false)
		f := &follower{cache: a.Cache, inSync: true, votes: 1, lastRecordVotedFor: a.Pos().N}
		a.mu1(func(*replica) { a.followers[f], a.slavesInSync = struct{}{}, 1 })
		a.pendingPut("k", "v")
		if f.Acked = a.Pos().N; ownDiskHangs {
			f.lastRecordVotedFor = f.Acked
		} else {
			a.disk.save(false)
		}
		for range 3 {
			a.mu1(func(*replica) { a.openedAt = a.openedAt.Add(-time.Minute); a.releaseCommitted() })
		}
		if got := a.Commits(); !got.Lagging || got.Needed == ownDiskHangs {
			t.Errorf("its own disk hangs: %v; %+v", ownDiskHangs, got)
		}
	}
}
