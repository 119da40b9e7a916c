package folder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

// refuseBad is a handler that fails permanently for the content "bad", and with an ordinary error for "closed".
func refuseBad(_ context.Context, f *os.File) error {
	switch content, _ := io.ReadAll(f); string(content) {
	case "bad":
		return profiler.Permanent(errors.New("the checksum is wrong"))
	case "closed":
		return errors.New("the receiver is closed")
	}
	return nil
}

// putFailed creates a file that has entered the folder "error" at the given time, and whose message is forgotten.
func (r *rig) putFailed(name string, entered time.Time) {
	r.Helper()
	folder := r.path("error/" + hashOfName(name) + strings.Repeat("0", 16))
	r.must(os.MkdirAll(folder, 0o777))
	r.must(os.WriteFile(filepath.Join(folder, name), nil, 0o666))
	r.must(os.Chtimes(folder, entered, entered))
}

// wantFailed checks how many failed files the master has of the only consumer, and the name of the newest.
func (r *rig) wantFailed(count int, newest string) {
	r.Helper()
	got := r.sources()[0].FailedFiles
	if name, _, _ := strings.Cut(got.Newest, "@"); got.Count != count || name != newest {
		r.Errorf("failed files = %+v, want %d with the newest %q", got, count, newest)
	}
}

func TestFailedFileIsCountedUntilItsRetry(t *testing.T) {
	withRig(t, func(r *rig) {
		r.handle = refuseBad
		r.upload("a", "bad", 1)
		stop := r.promote()
		r.pass(30 * time.Second)
		r.wantFailed(1, "a")

		stop()
		r.promote()
		r.pass(2 * time.Second)
		r.wantFailed(1, "a")

		r.must(os.WriteFile(r.only("error/*/a"), []byte("good"), 0o666))
		r.retry("a")
		r.pass(rereadTime + adapter.CheckInterval)
		r.wantFiles("done/HASH/a")
		r.wantFailed(0, "")
	})
}

func TestGivenUpFileIsCountedOnlyAfterItsCancel(t *testing.T) {
	withRig(t, func(r *rig) {
		r.handle = refuseBad
		r.upload("a", "closed", 1)
		r.promote()
		r.pass(2 * time.Minute)
		r.wantFiles("error/HASH/a")
		r.wantFailed(0, "")

		r.must(r.ledger.Cancel("a@" + filepath.Base(r.only("error/*"))))
		r.pass(adapter.CheckInterval)
		r.wantFailed(1, "a")
	})
}

func TestFailedFilesAreCountedForAWeekOrUntilTheyAreGone(t *testing.T) {
	withRig(t, func(r *rig) {
		firstReading := time.Now().Add(pollInterval)
		r.putFailed("a", firstReading.Add(-time.Hour))
		r.putFailed("b", firstReading.Add(-failedTime+time.Second))
		r.putFailed("c", firstReading.Add(-failedTime))
		r.promote()
		r.pass(pollInterval)
		r.wantFailed(2, "a")

		r.pass(rereadTime)
		r.wantFailed(1, "a")

		r.must(os.Remove(r.only("error/*/a"))) // Its folder stays.
		r.pass(rereadTime)
		r.wantFailed(0, "")
	})
}

func TestFailedFilesAreCountedByTheCallOfTheirPattern(t *testing.T) {
	withRig(t, func(r *rig) {
		r.options.Pattern = "*.csv"
		for i := range listBatch + 1 {
			r.putFailed(fmt.Sprintf("%04d.csv", i), time.Now())
		}
		r.putFailed("other.xml", time.Now())

		r.promote()
		r.pass(pollInterval)
		r.wantFailed(listBatch+1, fmt.Sprintf("%04d.csv", listBatch))
	})
}

func TestNewFailedFileIsCountedBeforeTheNextFullReading(t *testing.T) {
	withRig(t, func(r *rig) {
		r.putFailed("a", time.Now())
		r.promote()
		r.pass(pollInterval)

		// The real clock may not have advanced since the first file.
		r.putFailed("b", time.Now())
		r.must(os.Chtimes(r.path("error"), time.Now(), time.Now()))
		r.pass(adapter.CheckInterval)
		r.wantFailed(2, "b")
	})
}

func TestFailedFilesHideNoLoss(t *testing.T) {
	withRig(t, func(r *rig) {
		r.handle = refuseBad
		r.upload("a", "good", 1)
		r.promote()
		r.pass(time.Minute)
		r.must(os.WriteFile(r.only("done/*/a"), []byte("good, and more"), 0o666))
		r.pass(2 * time.Minute)

		r.upload("b", "bad", 2)
		r.pass(time.Minute)
		r.wantAdvice("has changed after it was delivered")
		r.wantFailed(1, "b")
	})
}
