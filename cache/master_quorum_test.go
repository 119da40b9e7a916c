package cache

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// votingFromDisk changes a hello, so that its slave announces that it commits on disk by a quorum.
func votingFromDisk(h *hello) { h.votesFromDisk = true }

// threeCopies is a master with two slaves in sync, which have acknowledged the whole log.
type threeCopies struct {
	*instance
	quick, slow *follower
}

// newThreeCopies returns three copies with one vote each. slowHello changes the hello of the slow slave.
func newThreeCopies(t *testing.T, slowHello func(*hello), options ...func(*Config)) threeCopies {
	t.Helper()
	isSynchronous := withDefaultSpec(Spec{Eternal: true, Synchronous: true})
	m := newSteppedMaster(t, steppedDurable, isSynchronous, combined(options...))
	m.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1, Slaves: map[InstanceID]int{{1}: 1, {2}: 1}})

	c := threeCopies{m, m.slaveInSync(1, votingFromDisk), m.slaveInSync(2, slowHello)}
	c.storeOnMasterAndQuickSlave()
	return c
}

func (c threeCopies) storeOnMasterAndQuickSlave() {
	c.ackAll(c.quick)
	if c.cfg.Durable {
		c.syncDisk()
	}
}

// beginMessage writes a record, and starts to wait for its commit, as a message does.
func (c threeCopies) beginMessage() steppedCall {
	c.t.Helper()
	at, err := c.named().Write(c.t.Context(), "message", []byte("begun"), false)
	if err != nil {
		c.t.Fatal(err)
	}
	return c.startCall(func(ctx context.Context) error { return c.HeldOrAlone(ctx, at) })
}

func (c threeCopies) wantListedSlaves(want int) {
	c.t.Helper()
	if got := len(c.local.inSync); got != want {
		c.t.Fatalf("the log lists %d slaves, want %d", got, want)
	}
}

func TestMessageIsCommittedByTheQuorumAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newThreeCopies(t, votingFromDisk)
		c.wantListedSlaves(0)

		message := c.beginMessage()
		c.ackAll(c.quick)
		message.wantBlocked()

		c.syncDisk()
		message.wantResult(nil)
	})
}

func TestPutAndFlushWaitForAllSlavesInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newThreeCopies(t, votingFromDisk)
		put := c.startCall(func(ctx context.Context) error { return c.named().Put(ctx, "k", []byte("v")) })
		flush := c.startCall(c.Flush)
		c.storeOnMasterAndQuickSlave()
		put.wantBlocked()
		flush.wantBlocked()

		// The waiting put delays neither the records of a later message, nor their commit.
		message := c.beginMessage()
		if c.quick.delaysRecords() {
			t.Error("the quick slave gets no records while a committed put waits for the slow one")
		}
		c.storeOnMasterAndQuickSlave()
		message.wantResult(nil)

		c.ackAll(c.slow)
		put.wantResult(nil)
		flush.wantResult(nil)
	})
}

func TestCommitOfAWaitingPutStartsTheNextBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newThreeCopies(t, votingFromDisk)
		c.quorum.hadSeveralWaiters = true
		c.beginPut("k", "v")
		c.ackAll(c.quick)
		c.disk.syncedUpTo = c.Pos().N

		message := c.beginMessage()
		c.quick.senderSleeps = true
		c.takeSignal(c.quick.wake)
		c.letPass(0)
		if !c.takeSignal(c.quick.wake) {
			t.Error("the sender sleeps on after the commit of the previous batch")
		}
		message.cancel()
	})
}

func TestCommitWaitsForAllSlavesInSync(t *testing.T) {
	needingTwoSlaves := func(cfg *Config) {
		cfg.WhenAlone = AloneBlock
		cfg.MinInStep = 2
	}

	for _, tt := range []struct {
		name      string
		slowHello func(*hello)
		option    func(*Config)
	}{
		{"a slave does not announce the rule", nil, func(*Config) {}},
		{"the master commits in memory", votingFromDisk, func(cfg *Config) { cfg.Durable = false }},
		{"the master has no quorum", votingFromDisk, func(cfg *Config) { cfg.Quorum = false }},
		{"a put needs both slaves", votingFromDisk, needingTwoSlaves},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newThreeCopies(t, tt.slowHello, tt.option)
				c.wantListedSlaves(2)

				message := c.beginMessage()
				c.storeOnMasterAndQuickSlave()
				message.wantBlocked()

				c.ackAll(c.slow)
				message.wantResult(nil)
			})
		})
	}
}

func TestCommitWaitsUntilTheSlavesKnowThatTheyAreUnlisted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newThreeCopies(t, nil)

		// The slow slave reconnects and now votes from its disk, but has not received the new list yet.
		c.slow = c.connectSlave(2, votingFromDisk)
		c.ackAll(c.slow)
		list := c.Pos().N
		c.wantListedSlaves(0)

		message := c.beginMessage()
		c.storeOnMasterAndQuickSlave()
		message.wantBlocked()

		c.ackUpTo(c.slow, list)
		message.wantResult(nil)
	})
}

func TestLastSlaveInSyncIsListedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newThreeCopies(t, votingFromDisk)
		c.slow.expectAck()
		time.Sleep(steppedTimeout + time.Millisecond)
		c.ackAll(c.quick)
		c.dropSilentSlaves()
		c.wantListedSlaves(1)
	})
}

// A sealed log gets no new list, so a slave that the old list names can still be surely in sync.
func TestSlaveThatJoinsASealedLogChangesNoRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newThreeCopies(t, nil)
		c.Seal()
		c.slow = c.slaveInSync(2, votingFromDisk)
		c.promote(1)

		message := c.beginMessage()
		c.storeOnMasterAndQuickSlave()
		message.wantBlocked()
		message.cancel()
	})
}

func TestCommitByTheQuorumAloneNeedsTwoDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newThreeCopies(t, votingFromDisk)
		c.SetVoters(Voters{Seq: 3, Quorum: 3, Own: 3, Slaves: map[InstanceID]int{{1}: 1, {2}: 1}})
		before := c.Pos().N

		message := c.beginMessage()
		c.syncDisk()
		message.wantBlocked()

		c.quick.handleAck(c.Pos().N, 1, before)
		message.wantBlocked()

		c.ackAll(c.quick)
		message.wantResult(nil)
	})
}

func TestCommitWaitsForASlaveThatFallsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newThreeCopies(t, votingFromDisk)
		before := c.Pos().N
		first := c.beginMessage()
		c.ackUpTo(c.slow, before)
		c.storeOnMasterAndQuickSlave()
		first.wantResult(nil)

		// The slow slave answers, but still lacks the first message.
		time.Sleep(steppedTimeout + time.Millisecond)
		c.ackUpTo(c.slow, before)
		second := c.beginMessage()
		c.storeOnMasterAndQuickSlave()
		second.wantBlocked()

		c.ackUpTo(c.slow, before+1)
		second.wantResult(nil)
	})
}
