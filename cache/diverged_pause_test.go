package cache

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"
)

// otherTerm is the term of the master on the other side of a split, whose instance has the id 2.
var otherTerm = Reign{Epoch: 9, Instance: InstanceID{2}}

const divergedWait = time.Second

// withOwnTerm gives a slave ten records of otherTerm, of which the first work ones stand for work.
func withOwnTerm(work uint64) func(*hello) {
	return func(h *hello) {
		h.history = append(h.history[:len(h.history):len(h.history)], termSpan{otherTerm, h.lastRecord + 1})
		h.work.LastWork = h.lastRecord + work
		h.lastRecord += 10
	}
}

func (i *instance) wantPaused(when string, want bool) {
	i.t.Helper()
	synctest.Wait()
	isOdd := i.pauses.phase.Load()%2 == 1
	if got := i.Status().Paused; got != want || isOdd != want {
		i.t.Errorf("%s: paused = %v, and the phase is odd = %v, want %v", when, got, isOdd, want)
	}
}

// runWithConflict runs a test on a master without a quorum that has just learned of otherTerm.
func runWithConflict(t *testing.T, test func(m *instance)) {
	synctest.Test(t, func(t *testing.T) {
		m := openCache(t, func(cfg *Config) { cfg.DivergedWait = divergedWait })
		m.promote(1)
		m.wantPaused("before the conflict", false)

		m.meetOtherMaster()
		m.wantPaused("at the conflict", true)
		test(m)
	})
}

func (i *instance) meetOtherMaster() {
	named, _ := i.Named(DefaultName)
	named.Amender().AwaitWorkOf(otherTerm.Instance, otherTerm.Epoch)
}

func TestPauseLastsUntilTheWorkHasArrived(t *testing.T) {
	runWithConflict(t, func(m *instance) {
		slave := m.connectSlave(2, withOwnTerm(1))
		for range 5 {
			time.Sleep(divergedWait / 2)
			slave.handleAck(0, 1, 0)
		}
		m.wantPaused("during a long snapshot", true)

		_ = m.adoptDiverged(InstanceID{3}, nil)
		m.wantPaused("after the last batch of another slave", true)
		_ = m.adoptDiverged(slave.Instance, nil)
		m.wantPaused("after the last batch", false)
	})
}

func TestPauseEndsAtAHelloWithoutWork(t *testing.T) {
	for name, change := range map[string]func(*hello){
		"it has only tried": withOwnTerm(0),
		"it does not say":   func(h *hello) { withOwnTerm(1)(h); h.work = workOffer{} },
		"it keeps no copy":  func(h *hello) { withOwnTerm(1)(h); h.noCopy = true },
	} {
		t.Run(name, func(t *testing.T) {
			runWithConflict(t, func(m *instance) {
				m.connectSlave(2, change)
				m.wantPaused("after the hello", false)
			})
		})
	}
}

func TestEachTermCausesOnePauseOfLimitedLength(t *testing.T) {
	runWithConflict(t, func(m *instance) {
		time.Sleep(divergedWait)
		m.wantPaused("after a lease without progress", false)

		m.meetOtherMaster()
		m.connectSlave(2, withOwnTerm(1))
		m.wantPaused("when the same term returns", false)

		m.connectSlave(3, func(h *hello) { h.work.Pending = Reign{Epoch: 10, Instance: InstanceID{3}} })
		m.wantPaused("when a slave has pending entries of another term", true)
	})
}

func TestQuorumCausesNoPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		m.meetOtherMaster()
		m.connectSlave(2, withOwnTerm(1))
		m.wantPaused("with a quorum", false)
	})
}

func TestOnlyWorkMovesTheLastWork(t *testing.T) {
	m := openCache(t)
	m.promote(1)
	named, _ := m.Named(DefaultName)
	wantLastWork := func(after string, want Pos) {
		t.Helper()
		if got := m.Integrity().LastWork; got != want {
			t.Errorf("after %s the last work is at %v, want %v", after, got, want)
		}
	}
	wantLastWork("the promotion", Pos{})

	m.put("k", "v")
	put := m.Pos()
	wantLastWork("a put", put)

	attempt, _ := named.Amender().Write(t.Context(), "message", []byte("begun"), true)
	named.Amender().Discard("other")
	m.promote(2)
	wantLastWork("an attempt, housekeeping and a new epoch", put)

	named.Amender().NoteWork(attempt)
	wantLastWork("an outcome", attempt)

	_ = named.Remove(t.Context(), "k")
	wantLastWork("a removal", m.Pos())
}

func TestWorkOfferBytes(t *testing.T) {
	h := hello{mode: modeFollow, work: workOffer{LastWork: 0x0102, Pending: otherTerm}}
	want := fromHex(t, "05 0000000000000102 0000000000000009 02000000000000000000000000000000")
	if got := h.marshal(); !bytes.HasSuffix(got, want) {
		t.Errorf("hello %x, want the end %x", got, want)
	}

	var back hello
	if err := back.unmarshal(h.marshal()); err != nil || back.work != h.work {
		t.Errorf("decoded %+v, %v, want %+v", back.work, err, h.work)
	}
}
