package folder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// stepsOfADraft are the writes and the commits of one call of Produce.
var stepsOfADraft = []string{
	"commit",
	"mkdir out/.KEY", "sync out", "sync out/.KEY", "commit",
	"sync out/.KEY", "rename out/a", "sync out", "sync out/.KEY", "commit",
}

// aroundStepsOfProduce passes each write and each commit of the first call of Produce to a hook.
func (r *rig) aroundStepsOfProduce(hook func(number int, step string, do func() error) error) {
	var attempts atomic.Int32
	var isInside atomic.Bool
	number := -1
	around := func(step string, do func() error) error {
		if !isInside.Load() {
			return do()
		}
		number++
		return hook(number, step, do)
	}
	r.disk.intercept(func(op, path string, do func() error) error { return around(op+" "+r.short(path), do) })
	r.cluster.BeforeCommit = func() error { return around("commit", func() error { return nil }) }

	next := r.handle
	r.handle = func(ctx context.Context, f *os.File) error {
		isInside.Store(attempts.Add(1) == 1)
		defer isInside.Store(false)
		return next(ctx, f)
	}
}

func TestEachStepOfProduceIsDurableBeforeTheNext(t *testing.T) {
	withProducer(t, func(r *rig) {
		r.aroundStepsOfProduce(func(_ int, step string, do func() error) error {
			if strings.HasPrefix(step, "sync") {
				time.Sleep(time.Millisecond) // A step that does not wait for this sync overtakes it.
			}
			r.post(step)
			return do()
		})
		r.promote()
		r.pass(15 * time.Second)
		r.wantPosts(stepsOfADraft...)
	})
}

// Until it wakes, the frozen master also stands for one that has crashed at that step.
func TestMasterThatFreezesAtAnyStepPublishesNoSecondFile(t *testing.T) {
	for frozenAt, step := range stepsOfADraft {
		t.Run(fmt.Sprint(frozenAt, " ", step), func(t *testing.T) {
			withProducer(t, func(r *rig) {
				frozen, wake := context.WithCancel(r.Context())
				r.aroundStepsOfProduce(func(number int, _ string, do func() error) error {
					if number == frozenAt {
						<-frozen.Done()
					}
					return do()
				})
				r.promote()
				r.pass(15 * time.Second)
				r.receive()

				r.promote()
				r.wantReceived("content")
				wake()
				r.wantReceived("content")
			})
		})
	}
}

func TestFailedStepOfProduceIsRepeated(t *testing.T) {
	for failing, step := range stepsOfADraft {
		t.Run(fmt.Sprint(failing, " ", step), func(t *testing.T) {
			withProducer(t, func(r *rig) {
				r.aroundStepsOfProduce(func(number int, _ string, do func() error) error {
					if number == failing {
						return syscall.EIO
					}
					return do()
				})
				r.promote()
				r.pass(10 * time.Second)
				r.only("work/*/a")

				r.receive()
				r.wantReceived("content")
			})
		})
	}
}

func TestPowerCutAfterTheRenameOfADraftSendsOnce(t *testing.T) {
	for leaves, cut := range cuts {
		t.Run(leaves, func(t *testing.T) {
			withProducer(t, func(r *rig) {
				r.promote()
				r.cutPowerAt("rename out/a", func(target string) error {
					return cut(target, strings.TrimSuffix(r.only("out/*/*.sent"), ".sent"))
				})

				r.promote()
				r.receive()
				r.wantReceived("content")
			})
		})
	}
}

func TestOddFileSystemCostsProduceNoAttempt(t *testing.T) {
	// The first is a rename on NFS that succeeds with an error, and the second a drop box that cannot be opened.
	for odd, failure := range map[string]error{"rename out/a": syscall.ENOENT, "sync out": syscall.EACCES} {
		withProducer(t, func(r *rig) {
			r.aroundStepsOfProduce(func(_ int, step string, do func() error) error {
				if err := do(); step != odd {
					return err
				}
				return failure
			})
			r.promote()
			r.pass(10 * time.Second)
			r.wantFiles("done/HASH/a", "out/a")
		})
	}
}

// replacingDisk renames as NFS does, where the rename itself does not protect its target.
type replacingDisk struct{ disk }

func (replacingDisk) rename(from, to string) error { return os.Rename(from, to) }

func TestProduceReplacesNoFileThatAppearsBeforeItsRename(t *testing.T) {
	for appearsAt := 0; stepsOfADraft[appearsAt] != "rename out/a"; appearsAt++ {
		withProducer(t, func(r *rig) {
			r.handle = func(ctx context.Context, f *os.File) error {
				p := production{name: "copy", path: r.path("out/a"), write: copyOf(f), disk: replacingDisk{r.disk}}
				_, err := p.run(ctx)
				if err != nil && !errors.Is(err, os.ErrExist) {
					r.Errorf("Produce = %v, want an error that wraps os.ErrExist", err)
				}
				return err
			}
			r.aroundStepsOfProduce(func(number int, _ string, do func() error) error {
				if number == appearsAt {
					return errors.Join(do(), os.WriteFile(r.path("out/a"), []byte("foreign"), 0o666))
				}
				return do()
			})
			r.promote()
			r.wantGivenUp("let its receiver remove it")

			r.receive()
			r.retry("a")
			r.wantReceived("foreign", "content")
		})
	}
}

func TestRemovedDraftDoesNotCountAsSent(t *testing.T) {
	withProducer(t, func(r *rig) {
		// The draft has to wait, because the path is taken while it is written.
		r.handle = func(ctx context.Context, _ *os.File) error {
			return r.produce(ctx, "a", func(context.Context, io.Writer) error {
				return os.WriteFile(r.path("out/a"), nil, 0o666)
			})
		}
		r.promote()
		r.pass(10 * time.Second)

		draft := r.only("out/.interlok-*/*")
		r.must(errors.Join(os.Remove(draft), os.Remove(r.path("out/a"))))
		r.wantGivenUp("then create " + draft + ".sent")

		r.must(os.WriteFile(draft+".sent", nil, 0o666))
		r.retry("a")
		r.wantReceived()
	})
}

func TestIgnoredErrorOfTheWriterFailsTheDraft(t *testing.T) {
	readOnly, err := os.OpenFile(filepath.Join(t.TempDir(), "draft"), os.O_RDONLY|os.O_CREATE, 0o666)
	if err != nil {
		t.Fatal(err)
	}

	err = fill(t.Context(), readOnly, func(_ context.Context, w io.Writer) error {
		_, _ = w.Write(make([]byte, 2*draftBuffer))
		return nil
	})
	if err == nil {
		t.Error("fill = nil, want the error of the write")
	}
}
