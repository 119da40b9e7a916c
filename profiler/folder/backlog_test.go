package folder

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestFilesBehindAFailingOneAreCounted(t *testing.T) {
	withRig(t, func(r *rig) {
		wantWaiting := func(when string, want int) {
			r.Helper()
			if got := r.sources()[0].WaitingFiles; got != want {
				r.Errorf("%s, %d files wait, want %d", when, got, want)
			}
		}

		results := make(chan error)
		r.handle = func(context.Context, *os.File) error {
			select {
			case err := <-results:
				return err
			case <-r.Context().Done():
				return nil
			}
		}
		for day, name := range []string{"a", "b", "c"} {
			r.upload(name, "content", day+1)
		}
		r.promote()
		r.pass(20 * time.Second)
		wantWaiting("before the first failure", 0)

		results <- errors.New("the receiver is down")
		r.pass(10 * time.Second)
		wantWaiting("after a failure", 2)

		results <- profiler.Permanent(errors.New("the file is wrong"))
		r.pass(10 * time.Second)
		wantWaiting("once the file is set aside", 0)
	})
}
