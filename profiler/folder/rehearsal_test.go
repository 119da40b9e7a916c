package folder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// rehearse delivers a file with three rows under a rehearsal.
func (r *rig) rehearse(handle handler) {
	r.handle = handle
	r.promote()
	r.ledger.Rehearse()
	r.upload("day.csv", "item\nkettle\ncup\npot\n", 1)
	r.pass(time.Minute)
}

func (r *rig) wantContent(name, want string) {
	r.Helper()
	if got, err := os.ReadFile(r.path(name)); err != nil || string(got) != want {
		r.Errorf("%s has %q with the error %v, want %q", name, got, err, want)
	}
}

func TestEachRunOfARehearsalGetsTheWholeFile(t *testing.T) {
	withRig(t, func(r *rig) {
		r.rehearse(func(ctx context.Context, f *os.File) error {
			defer f.Close()
			r.post("run")
			return r.postRows(ctx, f)
		})
		r.wantPosts("run", "kettle", "run", "cup", "pot", "run")
		r.wantFiles("done/HASH/day.csv")
	})
}

func TestRehearsalDoesNotRestartAHandlerThatHasRemovedItsFile(t *testing.T) {
	withRig(t, func(r *rig) {
		r.rehearse(func(ctx context.Context, f *os.File) error {
			if err := r.postRows(ctx, f); err != nil {
				return err
			}
			return os.Remove(f.Name())
		})

		r.wantPosts("kettle", "cup", "pot")
		if !r.ledger.Completed("files", r.cluster.Records()[0].ID) {
			r.Errorf("the message is not done: %s", r.cluster.Records()[0].Error)
		}
	})
}

func TestRehearsalShowsContentThatAnEffectWrites(t *testing.T) {
	withRig(t, func(r *rig) {
		r.rehearse(func(ctx context.Context, _ *os.File) error {
			_, err := Produce(ctx, "report", r.path("report"), func(ctx context.Context, w io.Writer) error {
				price, err := profiler.Effect(ctx, "ask", "", func(context.Context, string) (int, error) {
					r.post("ask")
					return fmt.Fprint(w, "lost ")
				})
				_, writeErr := fmt.Fprint(w, "price ", price)
				return errors.Join(err, writeErr)
			})
			return err
		})

		r.wantPosts("ask")
		r.wantContent("report", "price 5")
		r.wantFiles("done/HASH/day.csv", "report")
		if repeated := r.cluster.Records()[0].Repeated; len(repeated) > 0 {
			r.Errorf("%q count as repeated, want none", repeated)
		}
	})
}

func TestRehearsalGivesNoAdviceAboutAReceipt(t *testing.T) {
	withRig(t, func(r *rig) {
		r.rehearse(func(ctx context.Context, f *os.File) error {
			if err := r.postRows(ctx, f); err != nil {
				return err
			}
			_, err := Produce(ctx, "log", r.path("log"), writeNothing, Independent())
			return errors.Join(err, errorOf(Produce(ctx, "receipt", r.path("receipt"), writeNothing, Independent())))
		})

		r.wantFiles("done/HASH/day.csv", "log", "receipt")
		r.wantAdvice("")
	})
}
