package runs

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
)

func TestSkipMissedOmitsTheRunsThatWereDueWhileTheProgramWasDown(t *testing.T) {
	schedule := flow.Schedule("*/2 * * * *", "UTC")
	for name, tt := range map[string]struct {
		options     []flow.Option
		wantMinutes []int
	}{
		"by default":      {[]flow.Option{schedule}, []int{2, 4, 6, 8}},
		"with SkipMissed": {[]flow.Option{schedule, flow.SkipMissed()}, []int{2, 8}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := minutesOfRunsAroundAnOutage(t, tt.options); !slices.Equal(got, tt.wantMinutes) {
					t.Errorf("the runs were due at the minutes %v, want %v", got, tt.wantMinutes)
				}
			})
		})
	}
}

// minutesOfRunsAroundAnOutage serves a scheduled workflow from 00:00 to 00:08:30, except between 00:03 and 00:07:30.
// It returns the minutes at which its runs were due.
func minutesOfRunsAroundAnOutage(t *testing.T, options []flow.Option) (minutes []int) {
	var mu sync.Mutex // guards minutes
	report := flow.Define("report", func(_ context.Context, due time.Time) (int, error) {
		mu.Lock()
		defer mu.Unlock()
		minutes = append(minutes, due.Minute())
		return 0, nil
	}, options...)

	l := &lab{t: t, memory: 256 << 20, workflows: []flow.Definition{report}, rand: rand.New(rand.NewPCG(1, 1))}
	l.elect()
	serveFor := func(d time.Duration) {
		stop := l.launch()
		time.Sleep(d)
		stop(0)
	}

	serveFor(3 * time.Minute)
	time.Sleep(4*time.Minute + 30*time.Second)
	serveFor(time.Minute)

	// The engine's goroutines have to end before the bubble does.
	l.depose()
	time.Sleep(time.Second)

	mu.Lock()
	defer mu.Unlock()
	slices.Sort(minutes)
	return minutes
}
