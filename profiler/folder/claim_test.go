package folder

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// outage is a power cut that follows a number of calls of the disk.
type outage struct {
	mu        sync.Mutex // guards the fields below
	callsLeft int
	// unsynced has the target and the source of each rename that is not on the disk, the oldest first.
	unsynced [][2]string
}

// cutPowerAfter ends the term after so many calls of the disk, and lets all later calls fail.
func (r *rig) cutPowerAfter(calls int) *outage {
	o := &outage{callsLeft: calls}
	r.disk.intercept(func(op, path string, do func() error) error {
		o.mu.Lock()
		defer o.mu.Unlock()
		if o.callsLeft == 0 {
			return syscall.EIO
		}

		err := do()
		switch {
		case err == nil && op == "rename":
			o.unsynced = append(o.unsynced, [2]string{path, r.disk.sourceOf(path)})
		case op == "sync":
			o.unsynced = slices.DeleteFunc(o.unsynced, func(p [2]string) bool { return filepath.Dir(p[0]) == path })
		}

		o.callsLeft--
		if o.callsLeft > 0 {
			return err
		}
		r.ledger.End()
		return syscall.EIO
	})
	return o
}

// leave calls cut for each rename that is not on the disk, the newest first. It ignores the error of a cut that would
// give a folder two names, which is impossible.
func (o *outage) leave(cut func(target, source string) error) {
	for _, rename := range slices.Backward(o.unsynced) {
		target, source := rename[0], rename[1]
		_ = os.MkdirAll(filepath.Dir(source), 0o777)
		_ = cut(target, source)
	}
}

func TestPowerCutAtAnyCallSendsEachRowOnce(t *testing.T) {
	for leaves, cut := range cuts {
		t.Run(leaves, func(t *testing.T) {
			for calls, isCut := 1, true; isCut; calls += system.Count(4, 1) {
				logOf(t, func(r *rig) {
					r.options = Options{Dir: r.options.Dir, Renamed: true}
					r.handle = r.postRows
					r.uploadRows("d", "c", "b", "a")
					o := r.cutPowerAfter(calls)
					stop := r.promote()
					stop()

					isCut = o.callsLeft == 0
					o.leave(cut)
					r.disk.intercept(nil)
					r.promote()
					r.pass(2 * time.Second)

					r.wantPosts("d", "c", "b", "a")
					for _, name := range []string{"a", "b", "c", "d"} {
						r.only("done/*/" + name)
					}
					r.must(os.RemoveAll(r.path("done")))
					r.wantFiles()
					if r.Failed() {
						r.Fatalf("the power was cut after %d calls", calls)
					}
				})
			}
		})
	}
}

// uploadRows uploads a file for each name, the oldest first. Its one row is that name.
func (r *rig) uploadRows(names ...string) {
	for i, name := range names {
		r.upload(name, "item\n"+name+"\n", 1+i)
	}
}

// The new upload has the size and the time of the one that was hashed.
func TestUploadThatReplacesAHashedFileGetsItsOwnID(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		t.Run(fmt.Sprint("crash ", crashes), func(t *testing.T) {
			withRig(t, func(r *rig) {
				r.upload("a", "old", 1)
				r.disk.intercept(func(op, _ string, do func() error) error {
					if op != "rename" {
						return do()
					}

					r.disk.intercept(nil)
					r.upload(".a", "new", 1)
					err := errors.Join(os.Rename(r.path("in/.a"), r.path("in/a")), do())
					if crashes {
						r.ledger.End()
						return syscall.EIO
					}
					return err
				})
				r.promote()
				r.pass(15 * time.Second)
				r.promote()
				r.pass(15 * time.Second)

				r.upload("a", "old", 1)
				r.pass(15 * time.Second)
				r.wantPosts("new", "old")
				r.wantFiles("done/HASH/a", "done/HASH/a")
			})
		})
	}
}

func TestFolderThatWasPreparedInVainIsRemoved(t *testing.T) {
	withRig(t, func(r *rig) {
		r.upload("a", "content", 1)
		r.promote()
		r.cutPowerAt("sync work", func(string) error { return os.Remove(r.path("in/a")) })

		r.promote()
		r.must(os.Remove(r.path("work"))) // Only an empty folder can be removed.
	})
}

func TestBacklogSharesItsSyncs(t *testing.T) {
	withRig(t, func(r *rig) {
		r.must(os.Mkdir(r.path("done"), 0o777))
		r.uploadRows(strings.Split("abcdefghijklmnopq", "")...)
		r.postDiskCalls()
		r.promote()
		r.pass(15 * time.Second)

		// The first file is claimed alone.
		for _, call := range []string{"sync in", "sync done"} {
			isOther := func(post string) bool { return post != call }
			if got := len(slices.DeleteFunc(slices.Clone(r.posts), isOther)); got != 2 {
				r.Errorf("%q was called %d times for %d files, want twice", call, got, 1+maxBatch)
			}
		}
	})
}

// The first file is claimed alone, and the sync of the batch that follows it fails.
func TestInterruptedClaimIsSyncedBeforeItsDelivery(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		t.Run(fmt.Sprint("crash ", crashes), func(t *testing.T) {
			logOf(t, func(r *rig) {
				r.options = Options{Dir: r.options.Dir, Renamed: true}
				r.handle = r.postRows
				r.uploadRows("a", "c", "b")

				hasFailed := false
				r.disk.intercept(func(op, path string, do func() error) error {
					folder := r.short(path)
					if op != "sync" || (folder != "work/HASH" && folder != "in") {
						return do()
					}

					claimed, _ := filepath.Glob(r.path("work/*/[bc]"))
					switch {
					case len(claimed) < 2:
					case hasFailed:
						r.post("sync " + folder)
					default:
						hasFailed = true
						if crashes {
							r.ledger.End()
						}
						return syscall.EIO
					}
					return do()
				})

				r.promote()
				if crashes {
					r.promote()
				}
				r.pass(5 * time.Second)
				r.wantPosts("a", "sync work/HASH", "sync work/HASH", "sync in", "c", "b")
			})
		})
	}
}
