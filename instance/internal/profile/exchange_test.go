package profile

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

func TestCrashLosesOnlyTheLastSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		dirOfA := t.TempDir()
		a := n.start(1, dirOfA)
		b := n.start(2, t.TempDir())

		synctest.Sleep(2 * memberCheck)
		a.deliver(100)
		synctest.Sleep(10 * time.Second)
		a.deliver(7)
		a.stop()
		b.deliver(20)
		b.wantRuns(120)

		// The former master has saved its last runs, and each side adds only what it lacks.
		a = n.start(1, dirOfA)
		synctest.Sleep(2 * memberCheck)
		a.wantRuns(127)
		if got := rowOf(b.Report(t.Context(), time.Time{}, time.Now), orders).Runs; got != 127 {
			t.Errorf("the report has %d runs, want 127", got)
		}
	})
}

func TestInstanceThatExitsPassesItsFiguresOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.start(1, t.TempDir())
		b := n.start(2, t.TempDir())

		a.deliver(3)
		a.PassOn(t.Context())
		a.stop()
		b.wantRuns(3)
	})
}

func TestBothSidesOfASplitAreCountedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.start(1, t.TempDir())
		b := n.start(2, t.TempDir())
		a.deliver(1)
		synctest.Sleep(2 * period)

		a.disconnect()
		a.deliver(10)
		b.deliver(100)
		synctest.Sleep(2 * period)

		a.connect()
		synctest.Sleep(2 * memberCheck)
		a.wantRuns(111)
		b.wantRuns(111)
	})
}

func TestCopyOnDiskSurvivesARestartAndDamageIsFetchedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		dirOfA, dirOfB := t.TempDir(), t.TempDir()
		a := n.start(1, dirOfA)
		b := n.start(2, dirOfB)
		a.deliver(5)
		synctest.Sleep(2 * period)
		a.stop()
		b.stop()

		files, _ := filepath.Glob(filepath.Join(dirOfA, "*"))
		for _, name := range files {
			if err := os.Truncate(name, 30); err != nil {
				t.Fatal(err)
			}
		}

		a = n.start(1, dirOfA)
		a.wantRuns(0)
		n.start(2, dirOfB).wantRuns(5)
		synctest.Sleep(2 * memberCheck)
		a.wantRuns(5)
	})
}

func TestIdleClusterSendsAndWritesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		dir := filepath.Join(t.TempDir(), "profile")
		n.start(1, dir).deliver(1)
		n.start(2, t.TempDir())
		synctest.Sleep(2 * period)

		n.questions.Store(0)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		synctest.Sleep(10 * time.Minute)

		if _, err := os.Stat(dir); err == nil || n.questions.Load() > 0 {
			t.Errorf("the folder exists again: %v; %d questions were sent, want none", err == nil, n.questions.Load())
		}
	})
}

func TestSlaveShowsWhatIsOpenOnTheMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.start(1, t.TempDir()).cfg.Running = func(visit meter.Visitor) {
			visit(succeeded(orders, 4*time.Second))
			visit(succeeded(charge, time.Second))
		}

		got := rowOf(n.start(2, t.TempDir()).Report(t.Context(), time.Time{}, time.Now), charge)
		if got.Open != 1 || got.Share != 0.25 {
			t.Errorf("the row of the step is %+v, want 1 open run with a share of 0.25", got)
		}
	})
}

func TestRestartCostsTwoQuestionsForEachPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const peers = 9
		n := newNetwork(t)
		for port := range uint16(peers) {
			n.start(2+port, t.TempDir())
		}
		a := n.start(1, t.TempDir())
		synctest.Sleep(2 * memberCheck)

		n.questions.Store(0)
		a.stop()
		synctest.Sleep(2 * memberCheck)
		a = n.start(1, t.TempDir())
		synctest.Sleep(2 * memberCheck)

		// Gossip also reports a known peer whenever its role changes.
		for _, peer := range a.peers() {
			a.NotePeer(peer.id(), peer.addr)
		}
		synctest.Sleep(2 * memberCheck)

		if got := n.questions.Load(); got != 2*peers {
			t.Errorf("the restart costs %d questions, want %d", got, 2*peers)
		}
	})
}

func TestNewPeerIsAskedUntilItAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.start(1, t.TempDir())
		a.deliver(5)
		synctest.Sleep(2 * period)

		n.isDown.Store(true)
		b := n.start(2, t.TempDir())
		synctest.Sleep(3 * memberCheck)
		b.wantRuns(0)

		n.isDown.Store(false)
		synctest.Sleep(2 * memberCheck)
		b.wantRuns(5)
	})
}

func TestPeerAndDiskHaveTheFiguresAfterASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.start(1, t.TempDir())
		b := n.start(2, t.TempDir())
		synctest.Sleep(2*memberCheck + time.Millisecond)

		a.deliver(1)
		synctest.Sleep(time.Second)
		b.wantRuns(1)
		if got := rowOf(Open(a.cfg).ownReport(), orders).Runs; got != 1 {
			t.Errorf("the disk has %d runs, want 1", got)
		}
	})
}
