package profiler_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// deliverArchive delivers members at the limit 1, which all share one header and one reader. Each part notes its header
// and the member at which the reader stands. The part of the member refused is rejected.
func (j *fileJob) deliverArchive(members, refused string) error {
	var header, present string
	headers := func(yield func(*string, error) bool) {
		for member := range strings.FieldsSeq(members) {
			header, present = member, member
			if !yield(&header, nil) {
				return
			}
		}
	}

	send := func(_ context.Context, _ string, header *string) error {
		time.Sleep(time.Second)
		j.note(*header + "=" + present)
		return map[string]error{refused: errRejected}[*header]
	}
	return j.handle(func(ctx context.Context) error { return profiler.Each(ctx, "send", headers, 1, send) })
}

func TestEachDoesNotReadAheadAtTheLimitOne(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		j.wantEnd(j.deliverArchive("a b c d", "b"), "permanent part 2")
		j.wantCalls("a=a b=b c=c d=d")

		j.crash()
		j.retry("f")
		j.wantEnd(j.deliverArchive("a b c d", ""), "done")
		j.wantCalls("b=b")
	})
}

func TestCorrectedItemRunsInItsPlaceInTheNextDelivery(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		j.wantEnd(j.deliverArchive("a b c b d", "b"), "permanent")
		j.calls = nil

		j.retry("f")
		j.wantEnd(j.deliverArchive("a x c b d", ""), "ordinary the next delivery runs")
		j.wantCalls("")

		j.crash()
		j.wantEnd(j.deliverArchive("a x c b d", ""), "done")
		j.wantCalls("x=x b=b")
	}, profiler.Attempts(1))
}

func TestItemThatStaysFaultyDoesNotPostponeTheOthersForEver(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		j.wantEnd(j.deliver("bad bad c", 1), "permanent")
		j.calls = nil

		j.retry("f")
		j.wantEnd(j.deliver("garbled b c", 1), "ordinary the next delivery runs")
		j.wantEnd(j.deliver("garbled b c", 1), "permanent 1 part was rejected")
		j.wantCalls("b")
	})
}

func TestDoneItemThatMovesIntoARejectedPlaceIsNotSentAgain(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		j.wantEnd(j.deliver("a bad c d", 1), "permanent")
		j.calls = nil

		j.retry("f")
		j.wantEnd(j.deliver("a c d", 1), "ordinary its items differ")
		j.wantCalls("")
	})
}
