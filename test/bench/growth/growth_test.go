//go:build linux

package growth

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

var (
	measure = flag.Bool("measure", false, "run the measurements")
	release = flag.String("release", "", "the absolute path of a release's source, to measure in place of this one")
	beside  = flag.String("beside", "0,1000,10000,100000", "how many others are in flight, in rising order")
	others  = flag.String("others", addMessages, `what is in flight in TestGrowth: failed "messages" or waiting "runs"`)
	idle    = flag.Duration("idle", 11*time.Second, "for how long TestGrowth watches the idle master")
	rest    = flag.Duration("rest", 75*time.Second, "for how long new messages rest before that")
	turns   = flag.Int("turns", 3, "how many takeovers TestTakeover measures")
)

func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == programWord {
		fmt.Fprintln(os.Stderr, runProgram(os.Args[2]))
		os.Exit(1)
	}

	flag.Parse()
	os.Exit(lab.Main(m, *measure && *release == ""))
}

// sizes returns the numbers of the flag -beside.
func (c *cluster) sizes() (all []int) {
	for text := range strings.SplitSeq(*beside, ",") {
		size, err := strconv.Atoi(text)
		c.must(err)
		all = append(all, size)
	}
	return all
}

// wantInFlight fails unless at least count messages or runs are still in flight.
func (c *cluster) wantInFlight(count int) {
	c.t.Helper()
	if got := c.master.MustStatus().Cache.InFlight; got < count {
		c.t.Fatalf("%d are in flight, want %d", got, count)
	}
}

func ms(d time.Duration) float64 { return d.Seconds() * 1e3 }

// rounds is how often each work is measured beside one number of others.
const rounds = 5

// column returns the median costs of each work. A periodic check can last longer than a whole work, and has a row of
// its own. So the works take turns, and one check meets only one round of each.
func (c *cluster) column() (cells []string) {
	cpu := make([][]time.Duration, len(works))
	took := make([][]time.Duration, len(works))
	for range rounds {
		for i, w := range works {
			used, passed := c.cost(w)
			cpu[i] = append(cpu[i], used)
			took[i] = append(took[i], passed)
		}
	}

	for i := range works {
		cells = append(cells, fmt.Sprintf("%.2f, %.2f", ms(median(cpu[i])), ms(median(took[i]))))
	}
	return cells
}

// TestGrowth has no goals of speed. The plain tests guard against growth by counting records and allocations.
func TestGrowth(t *testing.T) {
	c := startCluster(t)
	head := "| CPU time of all processes, and median time, in ms; beside these " + *others
	rows := make([]string, len(works))
	idleRow := "| the idle master with its periodic checks: share of a core"

	inFlight := 0
	for _, size := range c.sizes() {
		c.do(order{*others, size - inFlight})
		inFlight = size
		head += fmt.Sprintf(" | %d", size)

		// The master reads a failed message when it is new, and again when the status has to report it after a minute.
		if size > 0 && *others == addMessages {
			time.Sleep(*rest)
		}

		// The periodic checks pause for at most ten seconds, and begin on a full second.
		before := lab.CPU(c.master.PID)
		time.Sleep(*idle)
		idleRow += fmt.Sprintf(" | %.1f %%", 100*ms(lab.CPU(c.master.PID)-before)/ms(*idle))

		for i, cell := range c.column() {
			rows[i] += " | " + cell
		}
		c.wantInFlight(size)
	}

	fmt.Printf("\n%s |\n|---%s|\n", head, strings.Repeat("|---", len(c.sizes())))
	for i, w := range works {
		fmt.Printf("| %s%s |\n", w.name, rows[i])
	}
	fmt.Printf("%s |\n\n", idleRow)
}

// TestTakeover measures the time from the kill of the master until its successor's program has resumed a message.
func TestTakeover(t *testing.T) {
	c := startCluster(t)
	size := slices.Max(c.sizes())
	c.do(order{addMessages, size})

	var times []time.Duration
	for range *turns {
		// The last messages become due. And just after the start of an instance, a takeover would wait for the lease.
		time.Sleep(4 * time.Second)

		killed := c.master
		began := time.Now()
		killed.KillHard()
		c.awaitProgram()
		c.do(order{Name: resumeOne})
		times = append(times, time.Since(began).Round(time.Millisecond))

		c.startInstance(killed.Name)
		c.awaitSlaves()
		c.wantInFlight(size)
	}

	fmt.Printf("\nA takeover with %d messages in flight takes %v, the median of %v.\n\n", size, median(times), times)
}
