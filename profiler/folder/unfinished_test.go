package folder

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestCorrectedFileKeepsThePlaceOfItsFirstDelivery(t *testing.T) {
	withRig(t, func(r *rig) {
		r.handle = func(context.Context, *os.File) error { return errors.New("the receiver is down") }
		r.upload("b", "old price", 1)
		r.upload("a", "new price", 2)
		r.promote()
		r.pass(time.Minute)

		// The older file now gets the latest attempts, and the latest time of modification.
		r.retry("b")
		r.pass(time.Minute)
		corrected := time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)
		r.must(os.Chtimes(r.only("error/*/b"), corrected, corrected))

		r.handle = r.postContent
		r.promote()
		r.retry("a")
		r.retry("b")
		r.pass(3 * time.Second)
		r.wantPosts("old price", "new price")
	})
}

// These files fail in the same millisecond, so their times of modification decide.
func TestFilesThatOneCommandRetriesRunOldestFirst(t *testing.T) {
	withRig(t, func(r *rig) {
		r.handle = func(context.Context, *os.File) error { return profiler.Permanent(errors.New("refused")) }
		for i, name := range []string{"c", "a", "b"} {
			r.upload(name, name, 1+i)
		}
		r.promote()
		r.pass(15 * time.Second)

		r.handle = r.postContent
		r.promote()
		for _, name := range []string{"b", "a", "c"} {
			r.retry(name)
			r.pass(700 * time.Millisecond)
		}

		r.pass(3 * time.Second)
		r.wantPosts("c", "a", "b")
	})
}
