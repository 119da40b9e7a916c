//go:build linux

package hooks

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

var manyRows = flag.Int("rows", 0, "how many rows the large message of TestRows has; 0 skips it")

// split delivers one message whose rows are the parts of profiler.Each, and counts each part as a message. It stores
// nothing about a row, so that the program's memory is that of Each.
func split(p *profiler.Profiler, l load) (result, error) {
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
		return result{}, err
	}
	r := result{Messages: read, Rate: float64(read) / time.Since(began).Seconds()}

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

// TestRows compares the cost of a row in a large message with that in messages of 10,000 rows. Those run before and
// after the large one, so that a drift of the machine's speed affects both sizes.
func TestRows(t *testing.T) {
	if !*measure || *manyRows == 0 {
		t.Skip("needs -measure and -rows")
	}
	needDisk(t)
	const fewRows, limit = 10_000, 64
	run := cluster{role: "bench-command"}.start(t)

	fmt.Println("\n| rows | time for a row | CPU for a row | bytes of a row to each slave | peak memory of the program |")
	fmt.Println("|---|---|---|---|---|")
	play := func(rows int) (seconds, bytes float64) {
		cpuBefore := run.cpu()
		bytesBefore := run.replicated()
		r := run.turn(load{Use: useEach, Callers: limit, Rows: rows})
		if r.Err != "" {
			t.Fatal(r.Err)
		}

		bytes = float64(run.replicated()-bytesBefore) / float64(rows)
		fmt.Printf("| %d | %.1f µs | %d µs | %.0f | %.1f MB |\n",
			rows, 1e6/r.Rate, run.cpuForEach(rows, cpuBefore).Microseconds(), bytes, float64(r.PeakMemory)/1e6)
		return 1 / r.Rate, bytes
	}

	var fewSeconds, fewBytes [5]float64
	var seconds, bytes float64
	for turn := range fewSeconds {
		fewSeconds[turn], fewBytes[turn] = play(fewRows)
		if turn == 2 {
			seconds, bytes = play(*manyRows)
		}
	}

	slices.Sort(fewSeconds[:])
	slices.Sort(fewBytes[:])
	fmt.Printf("\nA row of the large message takes %.2f times the median time and %.2f times the median bytes.\n",
		seconds/fewSeconds[2], bytes/fewBytes[2])
}
