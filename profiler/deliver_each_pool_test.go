package profiler_test

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestEachStopsWhenItsRejectedPartsHaveHalfOfTheBytes(t *testing.T) {
	// With its quotes and the text of the error, each part takes exactly 8 KiB.
	receipt := strings.Repeat("x", 8<<10-2-len(errRejected.Error()))
	chargeAndReject := func(ctx context.Context, _, _ string) error {
		_, _ = profiler.Effect(ctx, "charge", "", func(context.Context, string) (string, error) { return receipt, nil })
		return errRejected
	}

	withFileJob(t, func(j *fileJob) {
		err := j.handle(func(ctx context.Context) error {
			return profiler.Each(ctx, "post", wordsOf("a b c d e f"), 1, chargeAndReject)
		})
		j.wantEnd(err, "permanent stopped before part 5")
		j.wantParts("0 done, 0 open, 4 rejected, 0 repeated")
	})
}

func TestPartThatEndsItsGoroutineStopsNoOther(t *testing.T) {
	exitAtC := func(_ context.Context, _, row string) error {
		if row == "c" {
			runtime.Goexit()
		}
		return nil
	}

	withFileJob(t, func(j *fileJob) {
		err := j.handle(func(ctx context.Context) error {
			return profiler.Each(ctx, "post", wordsOf("a b c d e f"), 2, exitAtC)
		})
		j.wantEnd(err, "ordinary part 3")
		j.wantParts("5 done, 1 open, 0 rejected, 0 repeated")
	})
}

func TestEachFailsIfAStopRefusesItsLastPart(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		beginStop := func(context.Context, string, string) error {
			j.ledger.Drain(time.Minute)
			return nil
		}

		_ = j.handle(func(ctx context.Context) error {
			err := profiler.Each(ctx, "post", wordsOf("a b"), 1, beginStop)
			wantText(t, err, "handed over")
			return err
		})
		j.wantParts("1 done, 0 open, 0 rejected, 0 repeated")
	})
}

func TestErrorOfEachNamesTheFirstRejectedPartWhicheverEndsFirst(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		j.wantEnd(j.deliver("bad garbled", 2), "permanent such as part 1")
	})
}
