package runs

import (
	"context"
	"errors"
	"math"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func TestOnlyPausesOfACrowdAreSpread(t *testing.T) {
	for name, tt := range map[string]struct {
		runs, failures int
		requestedMs    int64
		apart          time.Duration
		inTestKit      bool
		least, most    int64
	}{
		"alone":              {runs: 1, failures: 3, least: 4000, most: 4000},
		"alone, requested":   {runs: 1, failures: 1, requestedMs: 8000, least: 8001, most: 8001},
		"a shorter request":  {runs: 1, failures: 3, requestedMs: 10, least: 4000, most: 4000},
		"a negative request": {runs: 9, failures: 1, requestedMs: -5, least: 1000, most: 1000},
		"far apart":          {runs: 9, failures: 3, apart: crowdWindow, least: 4000, most: 4000},
		"the second pause":   {runs: 9, failures: 2, least: 2000, most: 2000},
		"the third pause":    {runs: 9, failures: 3, least: 4000, most: 6000},
		"a crowd, requested": {runs: 9, failures: 1, requestedMs: 8000, least: 8001, most: 12001},
		"the test kit":       {runs: 9, failures: 3, requestedMs: 8000, inTestKit: true, least: 8000, most: 8000},
		"a crowd, for a day": {runs: 9, failures: 1, requestedMs: 86_400_000, least: 86_400_001, most: 86_460_001},
		"an endless request": {
			runs: 1, failures: 1, requestedMs: math.MaxInt64, least: maxWaitMs + 1, most: maxWaitMs + 1,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			term := &term{cfg: &Config{exactPauses: tt.inTestKit}}
			q := &queue{}
			runs := make([]run, tt.runs)

			var longest int64
			for i := range 200 {
				r := &runs[i%len(runs)]
				r.queue = q
				pause := term.pauseAfter(r, flowapi.Report{Ms: tt.requestedMs}, tt.failures)
				if pause < tt.least || pause > tt.most {
					t.Fatalf("%s: a pause has %d ms, want %d to %d", name, pause, tt.least, tt.most)
				}
				longest = max(longest, pause)
				time.Sleep(tt.apart)
			}

			if longest < (tt.least+tt.most)/2 {
				t.Errorf("%s: the longest pause has %d ms, want nearly %d", name, longest, tt.most)
			}
		})
	}
}

func TestBurstGetsThroughARateLimit(t *testing.T) {
	const alerts, perSecond = 200, 10
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		calls := map[int64]int{}
		arrived := 0
		w := define("w", do("page", func(context.Context) error {
			mu.Lock()
			defer mu.Unlock()
			calls[time.Now().Unix()]++
			if calls[time.Now().Unix()] > perSecond {
				return errors.New("too many requests")
			}
			arrived++
			return nil
		}))

		l := newLab(t, 1, nil, w)
		for i := range alerts {
			l.must(w.Start(t.Context(), strconv.Itoa(i), 0))
		}
		time.Sleep(100 * time.Second)

		mu.Lock()
		defer mu.Unlock()
		if arrived != alerts {
			t.Errorf("%d alerts have arrived after 100 s, want %d", arrived, alerts)
		}
	})
}
