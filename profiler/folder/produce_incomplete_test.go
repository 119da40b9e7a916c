package folder

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// produceAs is Produce on the rig's disk, with one name for the call and for the file in the folder "out".
func (r *rig) produceAs(ctx context.Context, name string, write writeFunc) error {
	return errorOf(production{name: name, path: r.path("out/" + name), write: write, disk: r.disk}.run(ctx))
}

func writeText(text string) writeFunc { return copyOf(strings.NewReader(text)) }

// failOnce returns a function that fails at its first call.
func failOnce() func() error {
	err := errors.New("the first try fails")
	return func() error {
		defer func() { err = nil }()
		return err
	}
}

// wantNestedWrite checks which effect is reported for writing to out/most. "" stands for none.
func (r *rig) wantNestedWrite(effect string) {
	r.Helper()
	got := r.notices.Mistakes()
	if effect == "" && len(got) == 0 {
		return
	}

	isNestedWrite := len(got) == 1 && got[0].Kind == call.NestedWrite
	if !isNestedWrite || got[0].Effect != effect || got[0].Path != r.path("out/most") {
		r.Errorf("mistakes = %+v, want a write to out/most by the effect %q", got, effect)
	}
}

// deliverInner runs a handler for an inner message.
func (r *rig) deliverInner(ctx context.Context, handle func(context.Context) error) error {
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{plugin{r.ledger, r.notices}}})
	r.must(err)
	return p.Workflow("rows").Deliver(ctx, "r-1", handle)
}

func TestProduceAfterEachFailsInTheFirstDelivery(t *testing.T) {
	for _, rows := range []string{"", "cup\n"} {
		for _, isInner := range []bool{false, true} {
			withProducer(t, func(r *rig) {
				r.upload("a", "item\n"+rows, 1)
				produce := func(ctx context.Context) error { return r.produce(ctx, "a", writeNothing) }
				r.handle = func(ctx context.Context, f *os.File) error {
					r.must(r.postRows(ctx, f))
					if isInner {
						return r.deliverInner(ctx, produce)
					}
					return produce(ctx)
				}

				r.promote()
				r.wantGivenUp("pass folder.Independent()")
				r.wantFiles("error/HASH/a")
			})
		}
	}
}

func TestInnerMessageOfAPartAndAnIndependentReceiptAreProduced(t *testing.T) {
	withProducer(t, func(r *rig) {
		r.upload("a", "item\ncup\n", 1)
		fail := failOnce()
		label := func(ctx context.Context, _ string, row map[string]string) error {
			return r.deliverInner(ctx, func(ctx context.Context) error {
				return r.produce(ctx, "label", writeText(row["item"]))
			})
		}
		r.handle = func(ctx context.Context, f *os.File) error {
			if err := errors.Join(profiler.Each(ctx, "label", Rows(f, "item"), 1, label), fail()); err != nil {
				return err
			}
			return errorOf(Produce(ctx, "receipt", r.path("out/receipt"), writeText("ok"), Independent()))
		}

		r.promote()
		r.wantReceived("cup", "ok")
		r.wantAdvice("")
	})
}

func TestFileThatIsWrittenAfterASkippedProduceIsReported(t *testing.T) {
	for _, failing := range []string{"handler", "rename"} {
		withProducer(t, func(r *rig) {
			fail := failOnce()
			r.disk.intercept(func(op, path string, do func() error) error {
				if op == failing && path == r.path("out/most") && fail() != nil {
					return os.ErrPermission
				}
				return do()
			})

			r.handle = func(ctx context.Context, _ *os.File) error {
				rejects := ""
				err := r.produceAs(ctx, "most", func(_ context.Context, w io.Writer) error {
					rejects = "pot"
					return errorOf(io.WriteString(w, "cup"))
				})
				if err != nil || fail() != nil {
					return errors.New("the first attempt fails")
				}
				return r.produceAs(ctx, "rejects", writeText(rejects))
			}

			r.promote()
			r.wantReceived("cup", "")
			r.wantAdvice("/out/rejects was written after an earlier Produce was skipped")
		})
	}
}

func TestSkippedProduceOfAPartDoesNotConcernOtherParts(t *testing.T) {
	withProducer(t, func(r *rig) {
		r.upload("a", "item\ncup\npot\n", 1)
		fail := failOnce()
		r.handle = func(ctx context.Context, f *os.File) error {
			label := func(ctx context.Context, _ string, row map[string]string) error {
				return errors.Join(r.produce(ctx, row["item"], writeText(row["item"])), fail())
			}
			return profiler.Each(ctx, "label", Rows(f, "item"), 1, label)
		}

		r.promote()
		r.wantReceived("cup", "pot")
		r.wantAdvice("")
	})
}

func TestTwoFilesAreWholeIfTheOuterProduceHasTheLoop(t *testing.T) {
	withProducer(t, func(r *rig) {
		fail := failOnce()
		r.handle = func(ctx context.Context, _ *os.File) error {
			return r.produceAs(ctx, "most", func(ctx context.Context, w io.Writer) error {
				_, _ = io.WriteString(w, "cup")
				return errors.Join(r.produceAs(ctx, "rejects", writeText("pot")), fail())
			})
		}

		r.promote()
		r.wantReceived("cup", "pot")
		r.wantAdvice("")
		r.wantNestedWrite("")
	})
}

func TestWriteFromANestedProduceIsReportedAtTheFirstRun(t *testing.T) {
	// A text of exactly the buffer's size leaves the buffer empty once it is flushed.
	for _, size := range []int{1, draftBuffer, draftBuffer + 1} {
		text := strings.Repeat("x", size)
		logged := logOf(t, func(r *rig) {
			r.must(os.Mkdir(r.path("out"), 0o777))
			r.upload("a", "", 1)
			r.handle = func(ctx context.Context, _ *os.File) error {
				return r.produceAs(ctx, "most", func(_ context.Context, most io.Writer) error {
					return r.produceAs(ctx, "rejects", func(_ context.Context, rejects io.Writer) error {
						return errors.Join(errorOf(most.Write([]byte(text))), errorOf(rejects.Write([]byte("pot"))))
					})
				})
			}

			r.promote()
			r.wantReceived(text, "pot")
			r.wantNestedWrite("rejects:write")
		})

		if got := strings.Count(logged, "has grown during a nested effect"); got != 1 {
			t.Errorf("%d bytes cause %d warnings, want 1:\n%s", size, got, logged)
		}
	}
}

func TestWriteFromAnEffectOfAnInnerDeliveryIsReported(t *testing.T) {
	withProducer(t, func(r *rig) {
		r.handle = func(ctx context.Context, _ *os.File) error {
			return r.produceAs(ctx, "most", func(ctx context.Context, w io.Writer) error {
				fetch := func(context.Context, string) (int, error) { return io.WriteString(w, "cup") }
				return r.deliverInner(ctx, func(ctx context.Context) error {
					return errorOf(profiler.Effect(ctx, "fetch", "", fetch))
				})
			})
		}

		r.promote()
		r.wantReceived("cup")
		r.wantNestedWrite("fetch")
	})
}

func TestWriteBesideTheEffectOfAnotherGoroutineIsNotReported(t *testing.T) {
	withProducer(t, func(r *rig) {
		r.handle = func(ctx context.Context, _ *os.File) error {
			return r.produceAs(ctx, "most", func(ctx context.Context, w io.Writer) error {
				begun, written := make(chan struct{}), make(chan struct{})
				notify := func(context.Context, string) (any, error) { close(begun); <-written; return nil, nil }
				notified := make(chan error)
				go func() { notified <- errorOf(profiler.Effect(ctx, "notify", "", notify)) }()

				<-begun
				_, _ = io.WriteString(w, "cup")
				close(written)
				return <-notified
			})
		}

		r.promote()
		r.wantReceived("cup")
		r.wantNestedWrite("")
	})
}
