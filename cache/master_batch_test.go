package cache

import (
	"context"
	"testing"
	"time"
)

// Holds share their syncs as synchronous puts do, and a change of the slaves in sync does not wait for a ping.
func TestHoldsAreBatched(t *testing.T) {
	patient := func(cfg *Config) { // no ping is sent, and no slave drops out of sync
		durableIn(t.TempDir())(cfg)
		cfg.SocketTimeout = time.Hour
	}
	a, b, d := start(t, "a", patient), start(t, "b", patient), start(t, "d", patient)
	lacksVote := Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1}
	a.SetVoters(lacksVote)
	a.promote(1)
	a.lead(1, b)
	hold := func(at Pos) <-chan error {
		return a.waiting(func(ctx context.Context) error { return a.Held(ctx, at) })
	}
	commit := func(holds ...<-chan error) {
		a.awaitAck(b)
		await(t, "the master's sync", func() (done bool) {
			a.mu1(func(r *replica) { done = a.storedHere() == r.log.last })
			return done
		})
		a.SetVoters(alone())
		for _, h := range holds {
			ends(t, h, nil)
		}
		a.SetVoters(lacksVote)
	}
	collects := func() (is bool) {
		a.awaitAck(b)
		a.mu1(func(*replica) {
			for f := range a.followers {
				is = f.awaitsCommit()
			}
		})
		return is
	}

	first := a.written()
	commit(hold(first), hold(first))
	next := hold(a.written())
	if collects() {
		t.Error("the sender holds back the records of a single writer")
	}

	commit(next)
	commit(hold(a.written()), hold(a.written()))
	if err := a.Held(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	next = hold(a.written())
	if !collects() {
		t.Error("the sender does not collect records while one of several writers waits")
	}

	d.Follow(a.reign(1), a.Addr())
	await(t, "the second slave is in sync", func() (is bool) {
		a.mu1(func(*replica) { is = a.slavesInSync == 2 })
		return is
	})
	a.SetVoters(alone())
	ends(t, next, nil)
}
