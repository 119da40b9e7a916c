package folder

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// withBatch runs a test while the file "b" is being delivered, and "c", "d" and "e" wait in its batch. The file "a" has
// been rejected once.
func withBatch(t *testing.T, test func(r *rig, release func())) {
	logOf(t, func(r *rig) {
		for i, name := range []string{"a", "b", "c", "d", "e"} {
			r.upload(name, name, 1+i)
		}
		hasRejected := false
		r.handle = func(ctx context.Context, f *os.File) error {
			if filepath.Base(f.Name()) == "a" && !hasRejected {
				hasRejected = true
				return profiler.Permanent(os.ErrInvalid)
			}
			return r.postContent(ctx, f)
		}

		release := r.blockOn("b")
		r.promote()
		r.pass(rigQuiet)
		r.wantFiles("error/HASH/a", "work/HASH/b", "work/HASH/c", "work/HASH/d", "work/HASH/e")
		test(r, release)
	})
}

func TestRetriedFilePrecedesTheBatch(t *testing.T) {
	withBatch(t, func(r *rig, release func()) {
		r.retry("a")
		release()
		r.pass(5 * time.Second)
		r.wantPosts("b", "a", "c", "d", "e")
	})
}

func TestRetriedFilePrecedesTheBatchOfACrashedMaster(t *testing.T) {
	withBatch(t, func(r *rig, _ func()) {
		r.handle = r.postContent
		release := r.blockOn("b")
		r.promote()
		r.retry("a")
		release()
		r.pass(5 * time.Second)
		r.wantPosts("b", "a", "c", "d", "e")
	})
}

func TestPlannedStopWaitsUntilTheBatchIsBack(t *testing.T) {
	withBatch(t, func(r *rig, release func()) {
		r.ledger.Drain(time.Minute)
		release()
		r.ledger.AwaitEffects(time.Minute)
		r.wantFiles("error/HASH/a", "in/c", "in/d", "in/e", "work/HASH/b")
		r.only("work/*")

		r.promote()
		r.pass(15 * time.Second)
		r.wantPosts("b", "c", "d", "e")
	})
}

func TestReturnedFileReplacesNoUploadAndKeepsTheOrder(t *testing.T) {
	withBatch(t, func(r *rig, release func()) {
		r.upload("d", "next d", 9)
		r.ledger.Drain(time.Minute)
		r.pass(time.Second)
		r.wantFiles("error/HASH/a", "in/d", "in/e", "work/HASH/b", "work/HASH/c", "work/HASH/d")

		release()
		r.pass(time.Second)
		r.promote()
		r.pass(15 * time.Second)
		r.wantPosts("b", "c", "d", "e", "next d")
	})
}

func TestPowerCutWhileTheBatchReturnsKeepsTheOrder(t *testing.T) {
	for _, cut := range cuts {
		for calls := 1; calls <= 9; calls += system.Count(4, 1) {
			withBatch(t, func(r *rig, release func()) {
				o := r.cutPowerAfter(calls)
				r.ledger.Drain(time.Minute)
				release()
				r.pass(time.Second)

				o.leave(cut)
				r.disk.intercept(nil)
				r.promote()
				r.pass(15 * time.Second)
				r.wantPosts("b", "c", "d", "e")
			})
		}
	}
}

func TestDeposedMasterLeavesItsBatch(t *testing.T) {
	withBatch(t, func(r *rig, _ func()) {
		r.ledger.End()
		r.pass(time.Second)
		r.wantFiles("error/HASH/a", "work/HASH/b", "work/HASH/c", "work/HASH/d", "work/HASH/e")
	})
}

func TestUploadThatGoesOnInABatchBecomesQuietAgain(t *testing.T) {
	withBatch(t, func(r *rig, release func()) {
		r.must(os.WriteFile(r.only("work/*/d"), []byte("d and more"), 0o666))
		release()
		r.pass(5 * time.Second)
		r.wantPosts("b", "c", "e")

		r.pass(15 * time.Second)
		r.wantPosts("b", "c", "e", "d and more")
	})
}

func TestRelinkReplacesNoFile(t *testing.T) {
	withRig(t, func(r *rig) {
		r.upload("a", "a", 1)
		r.upload("b", "b", 1)
		if err := relink(r.path("in/a"), r.path("in/b")); !os.IsExist(err) {
			r.Errorf("relink to a taken name = %v, want that the file exists", err)
		}

		r.must(relink(r.path("in/a"), r.path("in/c")))
		r.wantFiles("in/b", "in/c")
	})
}
