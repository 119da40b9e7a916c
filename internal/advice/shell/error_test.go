package shell

import (
	"io/fs"
	"testing"
)

func TestAimReturnsAnErrorThatNeedsNoChange(t *testing.T) {
	for target, err := range map[Target]error{billing: fs.ErrClosed, {}: Errorf("run %s", Interlok("resume"))} {
		if got := target.Aim(err); got != err {
			t.Errorf("error for %+v = %#v, want the same error", target, got)
		}
	}
}
