package cache

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

func (i *instance) written() Pos {
	i.t.Helper()
	at, err := i.named().Write(i.t.Context(), "k", []byte("v"), true)
	if err != nil {
		i.t.Fatal(err)
	}
	return at
}

// TestHoldWithoutSlaves shows what Held, HeldOrAlone and Flush do on a master that has no slave in sync.
func TestHoldWithoutSlaves(t *testing.T) {
	const (
		refused = "fails with ErrNoReplica"
		atOnce  = "returns at once"
		onDisk  = "waits for the master's disk"
		onLoan  = "waits for a loan"
	)
	two := Voters{Seq: 1, Quorum: 2, Own: 1}
	lendable := Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1}
	lent := Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1, Lent: 1}
	forced := Voters{Seq: 1, Quorum: 2, Own: 1, Forced: true}
	for name, c := range map[string]struct {
		voters            Voters // zero: no quorum
		block, noDisk     bool
		held, heldOrAlone string
	}{
		"no quorum":              {held: refused, heldOrAlone: onDisk},
		"no quorum, no disk":     {noDisk: true, held: refused, heldOrAlone: refused},
		"no quorum, block":       {block: true, held: refused, heldOrAlone: refused},
		"too few votes":          {voters: two, held: refused, heldOrAlone: refused},
		"enough votes":           {voters: alone(), held: onDisk, heldOrAlone: onDisk},
		"enough votes, no disk":  {voters: alone(), noDisk: true, held: atOnce, heldOrAlone: atOnce},
		"enough votes, block":    {voters: alone(), block: true, held: refused, heldOrAlone: refused},
		"a vote is lent":         {voters: lent, held: onDisk, heldOrAlone: onDisk},
		"a vote can be borrowed": {voters: lendable, held: onLoan, heldOrAlone: onLoan},
		"block never borrows":    {voters: lendable, block: true, held: refused, heldOrAlone: refused},
		"forced":                 {voters: forced, held: onDisk, heldOrAlone: onDisk},
	} {
		t.Run(name, func(t *testing.T) {
			a := opened(t, func(cfg *Config) {
				cfg.Quorum = c.voters.Seq > 0
				if !c.noDisk {
					cfg.Dir = t.TempDir()
				}
				if c.block {
					cfg.WhenAlone = AloneBlock
				}
			})
			a.promote(1)
			try := func(name string, hold func(context.Context, Pos) error, want string) {
				a.SetVoters(c.voters)
				at := a.written()
				call := func(ctx context.Context) error { return hold(ctx, at) }
				if want == refused || want == atOnce {
					err := call(t.Context())
					if want == atOnce && err != nil || want == refused && !errors.Is(err, ErrNoReplica) {
						t.Errorf("%s returned %v, want that it %s", name, err, want)
					}
					return
				}
				done := a.waiting(call)
				a.disk.save(false)
				if want == onLoan {
					if a.waiters() != 1 {
						t.Errorf("%s has returned before the loan", name)
					}
					a.SetVoters(lent)
				}
				ends(t, done, nil)
			}
			try("Held", a.Held, c.held)
			try("HeldOrAlone", a.HeldOrAlone, c.heldOrAlone)
			try("Flush", func(ctx context.Context, _ Pos) error { return a.Flush(ctx) }, refused)
		})
	}
}

// In an asynchronous cache only a fence makes the master borrow votes.
func TestHeldNeedsALoan(t *testing.T) {
	system.MostlyWaits(t)
	a := start(t, "a", func(cfg *Config) {
		cfg.Quorum = true
		cfg.SocketTimeout = 20 * time.Millisecond
	})
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1})
	a.promote(1)
	await(t, "the copies lag", func() bool { return a.Commits().Lagging })
	a.put("k", "v")
	a.dropSilentSlaves()
	if a.Commits().Needed {
		t.Error("the master needs a loan for an asynchronous put")
	}
	at := a.written()
	held := a.waiting(func(ctx context.Context) error { return a.Held(ctx, at) })
	if !a.Commits().Needed {
		t.Error("the master needs no loan for a fence")
	}
	a.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1}) // the lender has fallen silent
	ends(t, held, ErrNoReplica)
}

func TestHeldCountsOnlyVoters(t *testing.T) {
	patient := func(cfg *Config) { // no slave drops out of sync on a busy machine
		byQuorum(cfg)
		cfg.SocketTimeout = time.Minute
	}
	a, voter, spare := start(t, "a", patient), start(t, "b", patient), start(t, "d", patient)
	a.SetVoters(withVoters(voter))
	a.promote(1)
	a.lead(1, spare)
	if err := a.HeldOrAlone(t.Context(), a.written()); !errors.Is(err, ErrNoReplica) {
		t.Errorf("with a spare in sync: %v", err)
	}
	a.lead(1, voter)
	at := a.written()
	if err := a.Held(t.Context(), at); err != nil || voter.Pos().Less(at) {
		t.Errorf("with a voter in sync: %v; the write is at %v, and the voter at %v", err, at, voter.Pos())
	}
}

func TestHoldEnds(t *testing.T) {
	a, _ := hiding(t, nil)
	at := a.written()
	ctx, cancel := context.WithCancel(t.Context())
	held := a.waiting(func(context.Context) error { return a.Held(ctx, at) })
	cancel()
	ends(t, held, context.Canceled)

	hold := func(ctx context.Context) error { return a.HeldOrAlone(ctx, at) }
	held = a.waiting(hold)
	a.Release()
	ends(t, held, ErrNotMaster)
	if err := hold(t.Context()); !errors.Is(err, ErrNotMaster) {
		t.Errorf("after the term: %v", err)
	}
	a.promote(2)
	a.disk.save(false)
	if err := hold(t.Context()); !errors.Is(err, ErrNotMaster) || !errors.Is(err, ErrOutcome) {
		t.Errorf("in a later term: %v", err)
	}
}

func TestHeldOrAloneFailsWithTheDisk(t *testing.T) {
	dir, _ := brokenDir(t)
	a := opened(t, keptIn(dir))
	a.promote(1)
	at := a.written()
	held := a.waiting(func(ctx context.Context) error { return a.HeldOrAlone(ctx, at) })
	a.disk.save(false)
	ends(t, held, ErrNoReplica)
}
