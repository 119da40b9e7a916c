package folder

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	message "github.com/interlok-ha/interlok-ha/internal/message/record"
)

// stepsOfAFile are the writes between the upload of the file "a" and its arrival in the folder "done".
var stepsOfAFile = []string{
	"sync in/a", "mkdir work", "mkdir work/HASH", "sync .", "sync work",
	"rename work/HASH/a", "rename work/HASH/NOTE", "sync work/HASH", "sync in",

	"handle", "commit",

	"rename done/HASH", "sync done", "sync work",
}

func TestEachStepIsDurableBeforeTheNext(t *testing.T) {
	withRig(t, func(r *rig) {
		r.must(os.Mkdir(r.path("done"), 0o777))
		r.postDiskCalls()
		r.handle = func(context.Context, *os.File) error {
			r.post("handle")
			return nil
		}
		r.cluster.BeforeCommit = func() error {
			isDone := func(m message.Record) bool { return m.Stage() == message.StageDone }
			if slices.ContainsFunc(r.cluster.Records(), isDone) {
				r.post("commit")
			}
			return nil
		}

		r.upload("a", "content", 1)
		r.promote()
		r.pass(15 * time.Second)
		r.wantPosts(stepsOfAFile...)
	})
}

// cuts has what a power cut can leave after a rename and before its syncs: the new name, the old name, or both.
var cuts = map[string]func(target, source string) error{
	"new name":   func(string, string) error { return nil },
	"old name":   os.Rename,
	"both names": os.Link,
}

// cutPowerAt ends the term after the call of the disk that has this text. leave then undoes what was not on the disk.
func (r *rig) cutPowerAt(call string, leave func(path string) error) {
	var isOff atomic.Bool
	r.disk.intercept(func(op, path string, do func() error) error {
		if isOff.Load() {
			return syscall.EIO
		}
		if err := do(); op+" "+r.short(path) != call {
			return err
		}

		isOff.Store(true)
		r.ledger.End()
		if err := leave(path); err != nil {
			r.Error(err)
		}
		return syscall.EIO
	})

	r.pass(15 * time.Second)
	r.disk.intercept(nil)
	if !isOff.Load() {
		r.Fatalf("the call %q has not happened", call)
	}
}

// postDiskCalls posts each call of the disk.
func (r *rig) postDiskCalls() {
	r.disk.intercept(func(op, path string, do func() error) error {
		r.post(op + " " + r.short(path))
		return do()
	})
}

func TestRenameThatSucceedsWithAnErrorAsOnNFS(t *testing.T) {
	withRig(t, func(r *rig) {
		r.disk.intercept(func(op, _ string, do func() error) error {
			if err := do(); op != "rename" {
				return err
			}
			return syscall.ENOENT
		})
		r.upload("a", "content", 1)
		r.promote()

		r.pass(time.Minute)
		r.wantPosts("content")
		r.wantFiles("done/HASH/a")
		r.wantReport("")
	})
}

func TestNoRenameBeginsAfterTheTerm(t *testing.T) {
	for last, stays := range map[string]string{"sync work": "in/a", "mkdir done": "work/HASH/a"} {
		t.Run(last, func(t *testing.T) {
			withRig(t, func(r *rig) {
				r.upload("a", "content", 1)
				r.promote()
				r.disk.intercept(func(op, path string, do func() error) error {
					if op+" "+r.short(path) == last {
						r.ledger.End()
					}
					return do()
				})

				r.pass(time.Minute)
				r.only(strings.Replace(stays, "HASH", "*", 1))
			})
		})
	}
}

func TestDuplicateWithTheLongestNameGetsAFreeOne(t *testing.T) {
	withRig(t, func(r *rig) {
		name := strings.Repeat("x", maxName)
		r.promote()
		for range 2 {
			r.upload(name, "content", 1)
			r.pass(15 * time.Second)
		}

		if got := filepath.Base(r.only("done/*/*.2")); len(got) != maxName {
			r.Errorf("the duplicate is named %q, want %d bytes", got, maxName)
		}
	})
}

func TestFailedMoveOfADuplicateIsReportedAndRepeated(t *testing.T) {
	logged := logOf(t, func(r *rig) {
		r.upload("a", "content", 1)
		r.promote()
		r.pass(15 * time.Second)

		r.disk.intercept(func(op, path string, do func() error) error {
			if op == "rename" && r.short(path) == "done/HASH/a.2" {
				time.Sleep(time.Second) // Without this pause, a worker that ignored the error would stop the clock.
				return syscall.ENOSPC
			}
			return do()
		})
		r.upload("a", "content", 1)
		r.pass(15 * time.Second)
		r.wantReport("no space")
		r.wantFiles("done/HASH/a", "work/new/a")

		r.disk.intercept(nil)
		r.pass(5 * time.Second)
		r.wantReport("")
		r.wantPosts("content")
		r.wantFiles("done/HASH/a", "done/HASH/a.2")
	})

	if got := strings.Count(logged, "a duplicate was put"); got != 1 {
		t.Errorf("the duplicate was logged %d times, want once", got)
	}
}
