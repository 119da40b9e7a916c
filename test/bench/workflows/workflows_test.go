//go:build linux

package workflows

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/test/system"
)

var (
	measure     = flag.Bool("measure", false, "measure; without it only the smoke test runs")
	profile     = flag.String("profile", "", "existing folder for CPU profiles of our master, as an absolute path")
	connections = flag.Int("connections", 20, "size of the connection pool of DBOS, whose own default is 20")

	errorLog = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
)

func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != instanceArgument {
		os.Exit(m.Run())
	}
	if err := serve(os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// The loads of each round.
var (
	alone = load{Callers: 1, Steps: 3, For: time.Second}
	crowd = load{Callers: 64, Steps: 3, For: 1500 * time.Millisecond}
	short = load{Callers: 1, Steps: 100, For: 500 * time.Millisecond}
	long  = load{Callers: 1, Steps: 1000}
)

// contestant is one side of the comparison.
type contestant struct {
	name    string
	turn    func(load) result
	results map[load][]result // one for each round
}

func (c *contestant) play(t *testing.T, l load) result {
	t.Helper()
	r := c.turn(l)
	if r.Err != "" {
		t.Fatalf("%s, %d steps, %d at once: %s", c.name, l.Steps, l.Callers, r.Err)
	}
	return r
}

func TestSmoke(t *testing.T) {
	system.Test(t)
	c := startCluster(t)
	ours := c.contestant(t)
	ours.play(t, load{Callers: crowd.Callers, Steps: crowd.Steps})
	ours.play(t, load{Callers: 1, Steps: short.Steps})
	startOursInPython(t, "python3", c).play(t, load{Callers: 2, Steps: crowd.Steps})
}

// TestCostOfARun is for tuning, because its figures depend little on what else the machine does.
func TestCostOfARun(t *testing.T) {
	if !*measure {
		t.Skip("needs -measure")
	}
	ours := startCluster(t).contestant(t)
	ours.play(t, crowd) // warms up
	head("runs a second", "CPU time of the master for a run, µs", "its allocations")
	for round := range 3 {
		r := ours.play(t, crowd.inRound(round))
		row(fmt.Sprintf("%.0f", r.Rate), fmt.Sprint(int(r.CPU.Microseconds())/r.Runs), fmt.Sprint(int(r.Allocs)/r.Runs))
	}
}

// inRound returns the load with the file for its profile, if that is wanted.
func (l load) inRound(round int) load {
	if *profile != "" {
		l.Profile = filepath.Join(*profile, fmt.Sprintf("%dx%d-round%d.pprof", l.Callers, l.Steps, round))
	}
	return l
}

func TestBesideDBOS(t *testing.T) {
	if !*measure {
		t.Skip("needs -measure")
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(os.TempDir(), &fs); err == nil && fs.Type == unix.TMPFS_MAGIC {
		t.Fatalf("%s is in memory; set TMPDIR to a directory on a disk", os.TempDir())
	}
	t.Run("Go", func(t *testing.T) {
		ours := startCluster(t).contestant(t)
		compare(t, ours, startDBOS(t), alone, crowd, short, long)
		row("our time for 1,000 steps ÷ that for 100", ratio(ours.results[short], ours.results[long]))
	})
	t.Run("Python", func(t *testing.T) {
		python := installDBOS(t)
		compare(t, startOursInPython(t, python, startCluster(t)), startDBOSInPython(t, python), alone, crowd)
	})
	if !testing.Short() {
		t.Run("sleepers", measureSleepers)
	}
}

// compare plays the rounds, and prints a table of the results and one of their ratios.
func compare(t *testing.T, ours, theirs *contestant, eachRound ...load) {
	rounds := 5
	if testing.Short() {
		rounds = 3
	}
	both := []*contestant{ours, theirs}
	for _, c := range both {
		c.results = map[load][]result{}
		c.play(t, crowd) // warms up
	}
	for round := range rounds {
		for _, l := range eachRound {
			for i := range both {
				c := both[(round+i)%len(both)]
				c.results[l] = append(c.results[l], c.play(t, l.inRound(round)))
				time.Sleep(100 * time.Millisecond) // background work ends outside the next turn
			}
		}
	}

	fmt.Printf("\n%s, medians of %d rounds.\n", filepath.Base(t.Name()), rounds)
	head("who", "steps", "at once", "runs a second", "p50, ms", "p99, ms")
	for _, l := range eachRound {
		for _, c := range both {
			of := func(figure func(result) float64) string {
				results := c.results[l]
				return fmt.Sprintf("%.1f", median(rounds, func(round int) float64 { return figure(results[round]) }))
			}
			row(c.name, fmt.Sprint(l.Steps), fmt.Sprint(l.Callers),
				of(func(r result) float64 { return r.Rate }),
				of(func(r result) float64 { return r.P50.Seconds() * 1000 }),
				of(func(r result) float64 { return r.P99.Seconds() * 1000 }))
		}
	}

	head("what", "ratio")
	row("runs a second ÷ DBOS, one at a time", ratio(ours.results[alone], theirs.results[alone]))
	row("runs a second ÷ DBOS, 64 at once", ratio(ours.results[crowd], theirs.results[crowd]))
	row("p99 ÷ DBOS, one at a time", fmt.Sprintf("%.2f", median(rounds, func(round int) float64 {
		return ours.results[alone][round].P99.Seconds() / theirs.results[alone][round].P99.Seconds()
	})))
}

func ratio(a, b []result) string {
	return fmt.Sprintf("%.2f", median(len(a), func(round int) float64 { return a[round].Rate / b[round].Rate }))
}

func median(rounds int, of func(round int) float64) float64 {
	values := make([]float64, rounds)
	for round := range values {
		values[round] = of(round)
	}
	slices.Sort(values)
	return values[rounds/2]
}

// head begins a table in Markdown.
func head(cells ...string) {
	fmt.Println()
	row(cells...)
	fmt.Println("|" + strings.Repeat("---|", len(cells)))
}

func row(cells ...string) { fmt.Println("|", strings.Join(cells, " | "), "|") }
