//go:build linux

package table

import (
	"cmp"
	"flag"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/bench/internal/rig"
	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
)

var (
	measure   = flag.Bool("measure", false, "measure; without it nothing runs")
	only      = flag.String("only", "", `a regular expression for the names of the lines, or "targets"`)
	turnTime  = flag.Duration("turn", 150*time.Millisecond, "for how long a side begins operations in its turn")
	rounds    = flag.Int("rounds", 3, "how many turns each side has in a line")
	release   = flag.String("release", "", "the absolute path of a release's source, which then takes turns too")
	profile   = flag.String("profile", "", "the absolute path of a folder for a CPU profile of each line, by perf")
	roundTrip = flag.Duration("rtt", 0, "the round trip between the copies, in whole milliseconds; it needs root")
	standbys  = flag.Int("standbys", 1, "how many standbys the inbox has, of which one has to acknowledge")
	witness   = flag.Bool("witness", false, "make our third instance a witness")
	settings  = flag.String("set", "", "further settings of our instances, with spaces between them")
)

// line is a row at one size and one number of callers, with what was measured.
type line struct {
	row
	name          string
	size, callers int
	// tenth is the name of the same row at a tenth of the size.
	tenth string

	// Each side has one sample for each round.
	ours, base, released samples
}

// TestTable fails if some work was not done, but never because it was slow.
func TestTable(t *testing.T) {
	if !*measure {
		t.Skip("needs -measure")
	}
	rig.NeedDisk(t)

	current := newSource(t, "../../..")
	var released *source
	if *release != "" {
		released = newSource(t, *release)
	}

	var report report
	for _, g := range groups {
		lines := g.selectedLines(t)
		if len(lines) == 0 {
			continue
		}

		t.Run(g.via, func(t *testing.T) {
			c := newContest(t, g, current, released)
			report.printHead()
			for _, l := range lines {
				c.measure(l)
				report.add(l)
			}
		})
	}

	if len(report.lines) == 0 {
		t.Fatalf("no line was measured; the pattern is %q", *only)
	}
	report.printSummary()
}

func (g group) selectedLines(t *testing.T) (lines []*line) {
	pattern, err := regexp.Compile(*only)
	must(t, err)

	for _, r := range g.rows {
		// On one machine, the lines with a few callers lie between their neighbours, and would only add time.
		if *only == "" && *roundTrip == 0 && slices.Equal(r.callers, few) {
			continue
		}

		for _, l := range g.linesOf(r) {
			if pattern.MatchString(l.name) || *only == "targets" && hasTarget(l.name) {
				lines = append(lines, l)
			}
		}
	}

	if g.fill != "" {
		slices.SortStableFunc(lines, func(a, b *line) int { return cmp.Compare(a.size, b.size) })
	}
	return lines
}

func (g group) linesOf(r row) (lines []*line) {
	for _, callers := range r.callers {
		for _, size := range r.sizes {
			l := &line{row: r, name: g.lineName(r, size, callers), size: size, callers: callers}
			if size >= 10 {
				l.tenth = g.lineName(r, size/10, callers)
			}
			lines = append(lines, l)
		}
	}
	return lines
}

// entrant is a side with its load in one line.
type entrant struct {
	*side
	load    turn.Load
	samples *samples
}

// measure lets the sides take turns. Each round begins with another side.
func (c *contest) measure(l *line) {
	load := turn.Load{Work: l.work, Callers: l.callers, Size: l.size, For: *turnTime}
	entrants := []entrant{{c.ours, load, &l.ours}}
	if l.baseline == oneDelivery {
		delivery := turn.Load{Work: "deliver", Callers: l.callers, Size: 1, For: *turnTime}
		entrants = append(entrants, entrant{c.ours, delivery, &l.base})
	} else {
		entrants = append(entrants, entrant{c.peer(l.baseline), load, &l.base})
	}
	if c.released != nil {
		entrants = append(entrants, entrant{c.released, load, &l.released})
	}

	for _, e := range entrants {
		if c.group.fill != "" {
			e.fill(c.group.fill, l.size)
		}
		e.warmUp(e.load)
	}

	leavesMessages := l.unit != storedUnit && l.unit != valueUnit
	for round := range *rounds {
		for i := range entrants {
			e := entrants[(round+i)%len(entrants)]
			s := e.play(e.load)
			*e.samples = append(*e.samples, s)

			if leavesMessages && round == *rounds-1 {
				e.wantDoneOnSlave(s)
			}
		}
	}

	if *profile != "" {
		c.ours.profile(l.name, load)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
