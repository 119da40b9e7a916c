package folder

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// failFiles lets count files fail for good, and returns their names in the order of their delivery.
func (r *rig) failFiles(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("%03d", i))
		r.upload(names[i], names[i], 1+i)
	}

	handle := r.handle
	r.handle = func(context.Context, *os.File) error { return profiler.Permanent(errors.New("refused")) }
	stop := r.promote()
	r.pass(15 * time.Second)
	stop()
	r.handle = handle
	return names
}

// retryAll starts a master on which an operator retries the files with these names.
func (r *rig) retryAll(names []string) (stop func()) {
	stop = r.promote()
	for _, name := range names {
		r.retry(name)
	}
	return stop
}

func TestRetriedFileCostsTheSameBesideManyOthers(t *testing.T) {
	allocationsPerFile := func(count int) (perFile int) {
		logOf(t, func(r *rig) {
			// Equal times would make the worker look at each file's time of modification.
			r.disk.intercept(func(_, _ string, do func() error) error {
				time.Sleep(100 * time.Microsecond)
				return do()
			})
			names := r.failFiles(count)
			r.retryAll(names)

			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			r.pass(3 * time.Second)
			runtime.ReadMemStats(&after)

			r.wantPosts(names...)
			perFile = int(after.Mallocs-before.Mallocs) / count
		})
		return perFile
	}

	count := system.Count(80, 200)
	if few, many := allocationsPerFile(count/5), allocationsPerFile(count); many > few*12/10 {
		t.Errorf("one of %d retried files takes %d allocations, want about the %d of one of %d",
			count, many, few, count/5)
	}
}

// An operator cancels the second file while the first one is delivered. The worker notices that at once if manyDue
// messages remained after the first. With more, it takes the file, and the ledger refuses its delivery.
func TestFileThatIsCancelledAmongRetriedOnesDoesNotRun(t *testing.T) {
	for remaining, wantsMove := range map[int]bool{manyDue: false, manyDue + 1: true} {
		logOf(t, func(r *rig) {
			names := r.failFiles(1 + remaining)
			release := r.blockOn(names[0])
			r.retryAll(names)
			r.pass(2 * time.Second)

			isMoved := false
			r.disk.intercept(func(op, path string, do func() error) error {
				isMoved = isMoved || (op == "rename" && r.short(path) == "work/HASH/001")
				return do()
			})
			r.must(r.ledger.Cancel("001@" + filepath.Base(filepath.Dir(r.only("error/*/001")))))
			release()
			r.pass(3 * time.Second)

			r.wantPosts(slices.Delete(names, 1, 2)...)
			r.only("error/*/001")
			if isMoved != wantsMove {
				t.Errorf("the cancelled one of %d files was moved: %v, want %v", remaining, isMoved, wantsMove)
			}
		})
	}
}

func TestPlannedStopLeavesRetriedFilesWhereTheyAre(t *testing.T) {
	logOf(t, func(r *rig) {
		names := r.failFiles(2 * manyDue)
		r.retryAll(names)

		// The stop begins after the worker has chosen the second file, and before it moves that file.
		second := filepath.Base(filepath.Dir(r.only("error/*/001")))
		r.disk.intercept(func(op, path string, do func() error) error {
			if op == "mkdir" && filepath.Base(path) == second {
				r.ledger.Drain(time.Second)
			}
			return do()
		})

		r.pass(time.Minute)
		r.wantPosts(names[0])
		r.only("error/*/001")
	})
}
