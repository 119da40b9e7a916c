//go:build linux

package hooks

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

var (
	program  = flag.String("program", "", "the interlok-ha to measure; by default it is built")
	settings = flag.String("set", "", "further settings of our instances, with spaces between them")
	profile  = flag.String("profile", "", "existing folder for CPU profiles of our programs, as an absolute path")
)

func TestMain(m *testing.M) {
	if len(os.Args) > 2 && roles[os.Args[1]] != nil {
		fmt.Fprintln(os.Stderr, roles[os.Args[1]](os.Args[2], os.Args[3:]))
		os.Exit(1)
	}
	flag.Parse()
	lab.Use(*program)
	os.Exit(lab.Main(m, *measure && *program == ""))
}

// system is a cluster or a database, with the program that uses it.
type system struct {
	turn      func(load) result
	processes func() []int
}

// cpu returns the processor time that each process of the system has used.
func (s system) cpu() map[int]time.Duration {
	used := map[int]time.Duration{}
	for _, pid := range s.processes() {
		used[pid] = lab.CPU(pid)
	}
	return used
}

// contestant is a row of the table.
type contestant struct {
	system
	name      string
	committed bool
	results   map[int][]result // by the number of callers, one for each round
}

// play measures a turn, and then checks that each of its messages was done exactly once.
func (c *contestant) play(t *testing.T, l load) result {
	l.Committed = c.committed
	before := c.cpu()
	r := c.turn(l)
	for pid, used := range c.cpu() {
		r.CPU += (used - before[pid]) / time.Duration(max(1, r.Messages))
	}
	if r.Err == "" {
		r.Err = c.turn(load{Again: true}).Err
	}
	if r.Err != "" {
		t.Fatalf("%s, %d at once: %s", c.name, l.Callers, r.Err)
	}
	return r
}

// TestMessages measures the README's example beside an inbox table. It has no goals of speed.
func TestMessages(t *testing.T) {
	if !*measure {
		t.Skip("needs -measure")
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(os.TempDir(), &fs); err == nil && fs.Type == unix.TMPFS_MAGIC {
		t.Fatalf("%s is in memory; set TMPDIR to a directory on a disk", os.TempDir())
	}
	postgres, run, embedded := startPostgres(t), startOurs(t, "bench-command"), startOurs(t, "bench-embedded")
	all := []*contestant{
		{system: postgres, name: "PostgreSQL"},
		{system: run, name: "under `interlok-ha run`"},
		{system: embedded, name: "with package ha"},
		{system: postgres, name: "PostgreSQL, end committed", committed: true},
		{system: run, name: "under `interlok-ha run`, end committed", committed: true},
		{system: embedded, name: "with package ha, end committed", committed: true},
	}
	rounds := 5
	if testing.Short() {
		rounds = 1
	}
	for _, c := range all {
		c.results = map[int][]result{}
		c.play(t, load{Callers: 64, For: time.Second / 2}) // warms up
	}
	for round := range rounds {
		for _, callers := range []int{1, 64} {
			for i := range all {
				row := (round + i) % len(all)
				l := load{Callers: callers, For: time.Second}
				if *profile != "" {
					name := fmt.Sprintf("row%d-%dcallers-round%d.pprof", row+1, callers, round)
					l.Profile = filepath.Join(*profile, name)
				}
				all[row].results[callers] = append(all[row].results[callers], all[row].play(t, l))
			}
		}
	}
	printMessages(all)
}

// printMessages prints a table in Markdown. The ratios are to the first contestant in the same round.
func printMessages(all []*contestant) {
	rounds := len(all[0].results[1])
	for _, callers := range []int{1, 64} {
		fmt.Printf("\n| %d at once, medians of %d rounds | messages a second | ÷ PostgreSQL | p50 | p99 |"+
			" CPU for a message |\n|---|---|---|---|---|---|\n", callers, rounds)
		for _, c := range all {
			of := func(figure func(r, first result) float64) float64 {
				var values []float64
				for round, r := range c.results[callers] {
					values = append(values, figure(r, all[0].results[callers][round]))
				}
				slices.Sort(values)
				return values[rounds/2]
			}
			fmt.Printf("| %s | %.0f | %.2f | %.1f ms | %.1f ms | %.0f µs |\n", c.name,
				of(func(r, _ result) float64 { return r.Rate }),
				of(func(r, first result) float64 { return r.Rate / first.Rate }),
				of(func(r, _ result) float64 { return r.P50.Seconds() * 1e3 }),
				of(func(r, _ result) float64 { return r.P99.Seconds() * 1e3 }),
				of(func(r, _ result) float64 { return r.CPU.Seconds() * 1e6 }))
		}
	}
	fmt.Println()
}
