package profiler_test

import (
	"context"
	"runtime"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// A function that changes the user or the namespace of its thread leaves that locked, so that Go discards it.
func TestPartDoesNotInheritALockedThread(t *testing.T) {
	lockedBy := map[int]string{}
	lockThread := func(_ context.Context, _, row string) error {
		runtime.LockOSThread()
		thread := syscall.Gettid()
		if earlier := lockedBy[thread]; earlier != "" {
			t.Errorf("the part %s runs on the thread that %s has left locked", row, earlier)
		}

		lockedBy[thread] = row
		return nil
	}

	withFileJob(t, func(j *fileJob) {
		err := j.handle(func(ctx context.Context) error {
			return profiler.Each(ctx, "post", wordsOf("a b c"), 1, lockThread)
		})
		if err != nil {
			t.Error(err)
		}
	})
}
