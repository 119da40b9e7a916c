package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// playInMemory plays each seed as one story. Its clock advances only when all goroutines wait, so a sleep is a gate.
func playInMemory() {
	var playing atomic.Int64
	go exitIfHanging(&playing)

	play := func(t *testing.T) {
		out := bufio.NewWriter(os.Stdout)
		for i := range *seeds {
			playing.Store(int64(*seed + i))
			synctest.Test(t, func(t *testing.T) { playHistory(t, *seed+i, out) })
			_ = out.Flush()
		}
	}
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(matchAll, []testing.InternalTest{{Name: "Histories", F: play}}, nil, nil)
}

// exitIfHanging ends the program once it has computed for a thousand times as long as usual on one seed. It counts the
// time of the processor, so a busy machine does no harm.
func exitIfHanging(playing *atomic.Int64) {
	const limit = 5 * time.Second

	watched, began := playing.Load(), processorTime()
	for range time.Tick(100 * time.Millisecond) {
		if playing.Load() != watched {
			watched, began = playing.Load(), processorTime()
		} else if processorTime()-began > limit {
			fmt.Fprintf(os.Stderr, "seed %d hangs: it has computed for %v\n", watched, limit)
			os.Exit(1)
		}
	}
}

func processorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // It fails only for wrong arguments.
	return time.Duration(usage.Utime.Nano())
}

var orderIDs = []string{"o-1", "o-2", "o-3"}

func playHistory(t *testing.T, seed int, out io.Writer) {
	luck, story := diceFor(seed), fmt.Sprint(seed)
	o := options{Graceful: luck.oneIn(2), Remember: luck.oneIn(2), Resume: luck.oneIn(2), Middleware: luck.oneIn(4)}
	fmt.Fprintf(out, "%s\tthe history begins in memory\n", story)
	ids := orderIDs[:1+luck.IntN(len(orderIDs))]
	p, takeover := profilertest.New(t)
	var s *service // It is nil from a takeover until the program has started again.
	for round := range 4 + luck.IntN(10) {
		for s == nil {
			ctx, stop := context.WithCancel(t.Context())
			s = newService(p, seed, o, out)
			s.mishaps += " takeover unnoticed-takeover hang-up"
			s.takeover = func() {
				p, s = takeover(), nil
				stop()
				time.Sleep(time.Microsecond)
			}
			if o.Resume {
				go s.resumeInTurns(ctx, story)
			}
			time.Sleep(10 * time.Millisecond) // From now on the history acts between two polls of Resume.
		}
		ctx, leave := context.WithCancel(t.Context())
		d := delivery{s, story, ids[luck.IntN(len(ids))], fmt.Sprint("round ", round), leave}
		switch luck.pick("send send send send send send send send send send wait wait takeover late once") {
		case "send":
			d.send(ctx, d.handle)
		case "late":
			leave()
			d.print("the context of its source has ended")
			d.send(ctx, d.handle)
		case "once":
			d.doOnce(ctx, p)
		case "wait":
			time.Sleep(time.Duration(1+luck.IntN(4)) * time.Second)
		case "takeover":
			d.print("the next master takes over")
			s.takeover()
		}
		leave()
	}
}

// resumeInTurns runs Resume, and lets the messages that are due together run one after the other.
func (s *service) resumeInTurns(ctx context.Context, story string) {
	_ = s.orders.Resume(ctx, func(ctx context.Context) error {
		id := profiler.ID(ctx)
		time.Sleep(time.Duration(2+slices.Index(orderIDs, id)) * time.Millisecond)
		d := delivery{s, story, id, time.Now().UTC().Format("04:05.00"), func() {}}
		d.print("it is resumed at %s", d.round)
		return d.handle(ctx)
	})
}

// doOnce passes the message to the hook that programs used before there was Deliver.
func (d delivery) doOnce(ctx context.Context, p *profiler.Profiler) {
	verdict := "skips"
	err := p.Workflow("orders", profiler.Once()).Do(ctx, d.id, func(context.Context) error {
		verdict = "runs"
		return nil
	})
	_ = p.Flush(ctx)
	d.print("Do with Once %s its function, and returns %s", verdict, describe(err))
}
