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
	program     = flag.String("program", "", "the interlok-ha to measure; by default it is built")
	baseline    = flag.String("baseline", "", "another interlok-ha, such as the last release, to take turns with")
	roundTrip   = flag.Duration("rtt", time.Millisecond, "the round trip of TestNetwork, in whole milliseconds")
	settings    = flag.String("set", "", "further settings of our instances, with spaces between them")
	turnsOfEach = flag.Int("turns", 5, "how many turns each contestant has")
	profile     = flag.String("profile", "", "existing folder for CPU profiles of our programs, as an absolute path")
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
	// replicated returns how many bytes the master of a cluster has sent to each slave.
	replicated func() uint64
	// fillTo adds done messages to a database until it has so many.
	fillTo func(messages int)
}

// cpu returns the processor time that each process of the system has used.
func (s system) cpu() map[int]time.Duration {
	used := map[int]time.Duration{}
	for _, pid := range s.processes() {
		used[pid] = lab.CPU(pid)
	}
	return used
}

// cpuForEach returns the processor time for one message that all processes have used since cpu returned before.
func (s system) cpuForEach(messages int, before map[int]time.Duration) (sum time.Duration) {
	for pid, used := range s.cpu() {
		sum += used - before[pid]
	}
	return sum / time.Duration(max(1, messages))
}

// contestant is a row of a table.
type contestant struct {
	system
	name    string
	use     string
	effects int
	results map[int][]result // by the number of callers, one for each round
}

// play measures a turn, and then checks that each of its messages was done exactly once.
func (c *contestant) play(t *testing.T, l load) result {
	l.Use, l.Effects = c.use, c.effects
	before := c.cpu()
	r := c.turn(l)
	r.CPU += c.cpuForEach(r.Messages, before)
	if r.Err == "" {
		r.Err = c.turn(load{Use: l.Use, Effects: l.Effects, Again: true}).Err
	}
	if r.Err != "" {
		t.Fatalf("%s, %d at once: %s", c.name, l.Callers, r.Err)
	}
	return r
}

// contest is a table. Its ratios are to its first contestant in the same round.
type contest struct {
	name        string
	callers     []int
	contestants []*contestant
}

const inRun, inHA = " under `interlok-ha run`", " with package ha"

// withTwoStandbys names the rows in which PostgreSQL keeps three copies and waits for two, as our cluster does.
const withTwoStandbys = "the same with any one of two standbys"

func row(s system, name, use string, effects int) *contestant {
	return &contestant{system: s, name: name, use: use, effects: effects, results: map[int][]result{}}
}

// oneEffect returns the rows that are measured with and without a network.
func oneEffect(t *testing.T, postgres, twoStandbys, run system, net network) []*contestant {
	rows := []*contestant{
		row(postgres, "PostgreSQL: INSERT and UPDATE", useDeliver, 1),
		row(twoStandbys, withTwoStandbys, useDeliver, 1),
		row(run, "`Deliver`"+inRun, useDeliver, 1),
	}
	if *baseline != "" {
		other := cluster{role: "bench-command", program: *baseline, network: net}.start(t)
		rows = append(rows, row(other, "the same with the baseline", useDeliver, 1))
	}
	return rows
}

func contests(t *testing.T, postgres, run, embedded system) []contest {
	twoStandbys := startPostgres(t, 2, network{})
	return []contest{
		{"one-effect", []int{1, 64}, append(oneEffect(t, postgres, twoStandbys, run, network{}),
			row(embedded, "`Deliver`"+inHA, useDeliver, 1),
			row(run, "`Middleware`"+inRun, useMiddleware, 1),
			row(run, "`Wrap`, end committed,"+inRun, useCommitted, 0),
		)},
		{"three-effects", []int{1, 64}, []*contestant{
			row(postgres, "PostgreSQL: INSERT and three UPDATEs", useDeliver, 3),
			row(twoStandbys, withTwoStandbys, useDeliver, 3),
			row(run, "`Deliver`"+inRun, useDeliver, 3),
			row(embedded, "`Deliver`"+inHA, useDeliver, 3),
		}},
		// A handler without an effect waits only for the commit of its end.
		{"no-effect", []int{1, 64}, []*contestant{
			row(postgres, "PostgreSQL: INSERT", useDeliver, 0),
			row(twoStandbys, withTwoStandbys, useDeliver, 0),
			row(run, "`Deliver`"+inRun, useDeliver, 0),
			row(embedded, "`Deliver`"+inHA, useDeliver, 0),
		}},
		{"start-only", []int{1, 64}, []*contestant{
			row(postgres, "PostgreSQL: INSERT", useWrap, 0),
			row(twoStandbys, withTwoStandbys, useWrap, 0),
			row(run, "`Wrap`"+inRun, useWrap, 0),
			row(embedded, "`Wrap`"+inHA, useWrap, 0),
		}},
		// A part costs one commit, because its end is committed together with the start of the next one.
		{"parts", []int{1, 64}, []*contestant{
			row(postgres, "PostgreSQL: an INSERT for each part", useWrap, 0),
			row(twoStandbys, withTwoStandbys, useWrap, 0),
			row(run, "parts of `Each`"+inRun, useEach, 0),
			row(embedded, "parts of `Each`"+inHA, useEach, 0),
		}},
		{"kafka", []int{partitions}, []*contestant{
			row(run, "one record at a time", useSerial, 0),
			row(run, "`Consume`", useConsume, 0),
		}},
		{"many-effects", []int{1}, []*contestant{
			row(run, "100 effects", useDeliver, 100),
			row(run, "1,000 effects", useDeliver, 1000),
		}},
	}
}

// TestMessages measures the hooks beside an inbox table. It has no goals of speed. Each table is a subtest.
func TestMessages(t *testing.T) {
	needDisk(t)
	run, embedded := cluster{role: "bench-command"}.start(t), cluster{role: "bench-embedded"}.start(t)
	runContests(t, contests(t, startPostgres(t, 1, network{}), run, embedded))
}

// TestNetwork measures deliveries whose commits cross a network. With -rtt=20ms, the last table's p50 shows how many
// round trips a message costs.
func TestNetwork(t *testing.T) {
	needDisk(t)
	if !lab.IsRoot() {
		t.Skip("needs root for network namespaces")
	}
	net := newNetwork(t, *roundTrip)
	run := cluster{role: "bench-command", network: net}.start(t)
	runContests(t, []contest{
		{"network", []int{1, 64}, oneEffect(t, startPostgres(t, 1, net), startPostgres(t, 2, net), run, net)},
		{"round-trips", []int{1}, []*contestant{
			row(run, "no effect", useDeliver, 0),
			row(run, "one effect", useDeliver, 1),
			row(run, "one effect with `Middleware`", useMiddleware, 1),
			row(run, "three effects", useDeliver, 3),
			row(run, "one effect and its undo", useUndo, 1),
		}},
	})
}

// needDisk skips the test without -measure, and fails it if syncs would cost nothing.
func needDisk(t *testing.T) {
	if !*measure {
		t.Skip("needs -measure")
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(os.TempDir(), &fs); err == nil && fs.Type == unix.TMPFS_MAGIC {
		t.Fatalf("%s is in memory; set TMPDIR to a directory on a disk", os.TempDir())
	}
}

func runContests(t *testing.T, contests []contest) {
	for _, c := range contests {
		t.Run(c.name, func(t *testing.T) {
			c.run(t)
			c.print()
		})
	}
}

func (c *contest) run(t *testing.T) {
	rounds, all := *turnsOfEach, c.contestants
	if testing.Short() {
		rounds = 1
	}
	for _, row := range all {
		row.play(t, load{Callers: slices.Max(c.callers), For: time.Second / 2}) // warms up
	}
	for round := range rounds {
		for _, callers := range c.callers {
			for i := range all {
				row := (round + i) % len(all)
				l := load{Callers: callers, For: time.Second}
				if *profile != "" {
					name := fmt.Sprintf("%s-row%d-%dcallers-round%d.pprof", c.name, row+1, callers, round)
					l.Profile = filepath.Join(*profile, name)
				}
				all[row].results[callers] = append(all[row].results[callers], all[row].play(t, l))
			}
		}
	}
}

// latency formats a latency for a table. Zero means that it was not measured.
func latency(seconds float64) string {
	if seconds == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f ms", seconds*1e3)
}

// print prints the tables in Markdown.
func (c *contest) print() {
	for _, callers := range c.callers {
		first := c.contestants[0].results[callers]
		fmt.Printf("\n| %s, %d at once, medians of %d rounds | messages a second | ÷ the first row | p50 | p99 |"+
			" CPU for a message |\n|---|---|---|---|---|---|\n", c.name, callers, len(first))
		for _, row := range c.contestants {
			of := func(figure func(r, first result) float64) float64 {
				var values []float64
				for round, r := range row.results[callers] {
					values = append(values, figure(r, first[round]))
				}
				slices.Sort(values)
				return values[len(values)/2]
			}
			fmt.Printf("| %s | %.1f | %.3f | %s | %s | %.0f µs |\n", row.name,
				of(func(r, _ result) float64 { return r.Rate }),
				of(func(r, first result) float64 { return r.Rate / first.Rate }),
				latency(of(func(r, _ result) float64 { return r.P50.Seconds() })),
				latency(of(func(r, _ result) float64 { return r.P99.Seconds() })),
				of(func(r, _ result) float64 { return r.CPU.Seconds() * 1e6 }))
		}
	}
	fmt.Println()
}
