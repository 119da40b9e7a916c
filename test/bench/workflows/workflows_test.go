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
	connections = flag.Int("connections", 0, "size of the connection pool of DBOS; 0 keeps its default of 20")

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
	alone     = load{Callers: 1, Steps: 3, For: time.Second}
	crowd     = load{Callers: 64, Steps: 3, For: 2 * time.Second}
	short     = load{Callers: 1, Steps: 100, For: 500 * time.Millisecond}
	long      = load{Callers: 1, Steps: 1000}
	eachRound = []load{alone, crowd, short, long}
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
	ours := startOurs(t)
	ours.play(t, load{Callers: crowd.Callers, Steps: crowd.Steps})
	ours.play(t, load{Callers: 1, Steps: short.Steps})
}

func TestBesideDBOS(t *testing.T) {
	if !*measure {
		t.Skip("needs -measure")
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(os.TempDir(), &fs); err == nil && fs.Type == unix.TMPFS_MAGIC {
		t.Fatalf("%s is in memory; set TMPDIR to a directory on a disk", os.TempDir())
	}
	rounds, slack := 15, 1.0
	if testing.Short() {
		rounds, slack = 3, 0.4
	}
	ours, theirs := startOurs(t), startDBOS(t)
	both := []*contestant{ours, theirs}
	for _, c := range both {
		c.results = map[load][]result{}
		c.play(t, crowd) // warms up
	}
	for round := range rounds {
		for _, l := range eachRound {
			turn := l
			if *profile != "" {
				turn.Profile = filepath.Join(*profile, fmt.Sprintf("%dx%d-round%d.pprof", l.Callers, l.Steps, round))
			}
			for i := range both {
				c := both[(round+i)%len(both)]
				c.results[l] = append(c.results[l], c.play(t, turn))
				time.Sleep(100 * time.Millisecond) // background work ends outside the next turn
			}
		}
	}

	fmt.Printf("\nMedians of %d rounds.\n", rounds)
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

	head("what", "ratio", "must be", "reached")
	ratio := func(a, b []result) float64 {
		return median(rounds, func(round int) float64 { return a[round].Rate / b[round].Rate })
	}
	judge := func(what string, ratio float64, bar string, score float64) { // a score of 1 reaches the bar
		row(what, fmt.Sprintf("%.2f", ratio), bar, map[bool]string{true: "yes", false: "no"}[score >= 1])
		if score < slack {
			t.Errorf("%s: %.2f, must be %s", what, ratio, bar)
		}
	}
	r := ratio(ours.results[alone], theirs.results[alone])
	judge("runs a second beside DBOS, alone", r, "at least 1.5", r/1.5)
	r = ratio(ours.results[crowd], theirs.results[crowd])
	judge("runs a second beside DBOS, 64 at once", r, "at least 10", r/10)
	// A constant cost for each step gives 10. The rest is room for the spread of the disk.
	r = ratio(ours.results[short], ours.results[long])
	judge("time of 1,000 steps beside 100", r, "at most 12", 12/r)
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
