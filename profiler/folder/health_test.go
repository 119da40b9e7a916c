package folder

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestMissingFolderIsReportedAndNotCreated(t *testing.T) {
	withRig(t, func(r *rig) {
		r.must(os.Remove(r.path("in")))
		r.promote()
		r.pass(time.Minute)
		r.wantReport(r.path("in"))

		r.must(os.Mkdir(r.path("in"), 0o777))
		r.pass(3 * time.Second)
		r.wantReport("")
	})
}

// The status shows only an error that has lasted for a minute, so the retries must not interrupt the report.
func TestFailingMoveIsReportedWithoutInterruption(t *testing.T) {
	for _, target := range []string{"work", "work/HASH", "done"} {
		t.Run(target, func(t *testing.T) {
			withRig(t, func(r *rig) {
				r.disk.intercept(func(op, path string, do func() error) error {
					if op == "mkdir" && strings.HasPrefix(r.short(path), target) {
						return syscall.ENOSPC
					}
					return do()
				})
				r.upload("a", "content", 1)
				r.promote()

				r.pass(80 * time.Second)
				r.wantReport("no space")
				if lasted := time.Since(r.notices.Sources()[0].Since); lasted < time.Minute {
					r.Errorf("the error has lasted %v, want at least a minute", lasted)
				}

				r.disk.intercept(nil)
				r.pass(3 * time.Second)
				r.wantReport("")
				r.wantPosts("content")
				r.wantFiles("done/HASH/a")
			})
		})
	}
}

func TestHangingFolderIsReportedAndDoesNotBlockTheStop(t *testing.T) {
	withRig(t, func(r *rig) {
		answers := make(chan struct{})
		r.disk.intercept(func(_, _ string, do func() error) error {
			<-answers
			return do()
		})
		r.upload("a", "content", 1)
		stop := r.promote()

		r.pass(time.Minute)
		r.wantReport("hangs")

		stop()
		close(answers)
		r.pass(time.Second)
		r.wantFiles("in/a")
	})
}
