// Package rows is the load with which the benchmarks measure profiler.Each.
package rows

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// Load describes the message. Its fields have the names of those of the other benchmarks, as do those of [Result].
type Load struct {
	// Callers is the limit of parts at once.
	Callers int
	// The input ends when it has had Rows rows, and For has passed.
	Rows int
	For  time.Duration
}

// Result is what Split has measured.
type Result struct {
	// Messages counts the parts, and Rate is their number in a second.
	Messages int
	Rate     float64
	// PeakMemory is the most bytes that the program has had resident.
	PeakMemory int
}

// Split delivers one message whose rows are the parts of profiler.Each. It stores nothing about a row, so that the
// program's memory is that of Each.
func Split(p *profiler.Profiler, l Load) (Result, error) {
	began := time.Now()
	read := 0
	rows := func(yield func(map[string]string, error) bool) {
		for read < l.Rows || time.Since(began) < l.For {
			read++
			if !yield(map[string]string{"line": strconv.Itoa(read), "item": "kettle", "price": "24.90"}, nil) {
				return
			}
		}
	}

	var posted, sumOfLines atomic.Int64
	post := func(_ context.Context, _ string, row map[string]string) error {
		line, err := strconv.ParseInt(row["line"], 10, 64)
		posted.Add(1)
		sumOfLines.Add(line)
		return err
	}

	err := p.Workflow("files").Deliver(context.Background(), rand.Text(), func(ctx context.Context) error {
		return profiler.Each(ctx, "post", rows, l.Callers, post)
	})
	if err != nil {
		return Result{}, err
	}
	r := Result{Messages: read, Rate: float64(read) / time.Since(began).Seconds()}

	if n := int64(read); posted.Load() != n || sumOfLines.Load() != n*(n+1)/2 {
		return r, fmt.Errorf("%d rows were posted %d times, and not once each", n, posted.Load())
	}
	r.PeakMemory, err = peakMemory()
	return r, err
}

// peakMemory returns the greatest resident memory that this process has had, in bytes. That includes its code.
func peakMemory() (int, error) {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0, err
	}

	_, value, _ := strings.Cut(string(status), "VmHWM:")
	var kibibytes int
	_, err = fmt.Sscan(value, &kibibytes)
	return kibibytes << 10, err
}
