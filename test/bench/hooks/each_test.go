//go:build linux

package hooks

import (
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/bench/hooks/internal/rows"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

var manyRows = flag.Int("rows", 0, "how many rows the large message of TestRows has; 0 skips it")

// split plays a turn of useEach, and counts each part as a message.
func split(p *profiler.Profiler, l load) (result, error) {
	r, err := rows.Split(p, rows.Load{Callers: l.Callers, Rows: l.Rows, For: l.For})
	return result{Messages: r.Messages, Rate: r.Rate}, err
}

// TestRows compares the cost of a row in a large message with that in messages of 10,000 rows. Those run before and
// after the large one, so that a drift of the machine's speed affects both sizes.
func TestRows(t *testing.T) {
	if !*measure || *manyRows == 0 {
		t.Skip("needs -measure and -rows")
	}
	needDisk(t)
	const fewRows, limit = 10_000, 64

	lean := filepath.Join(t.TempDir(), "lean")
	lab.Do(t, ".", "go", "build", "-o", lean, "./internal/rows/lean")
	run := cluster{role: "bench-command", service: lean}.start(t)

	fmt.Println("\n| rows | time for a row | CPU for a row | bytes of a row to each slave | program's peak memory |")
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
