//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// header says how and on what was measured.
type header struct {
	began                 time.Time
	loadBefore, loadAfter string
}

func newHeader() header {
	return header{began: time.Now(), loadBefore: load()}
}

// load is the load average of 1 and 5 minutes.
func load() string {
	b, _ := os.ReadFile("/proc/loadavg")
	f := strings.Fields(string(b) + " ? ?")
	return f[0] + ", " + f[1]
}

// report prints the tables and writes the files. It fails if something was not measured at all, if ours did not take
// over, or if two of ours worked at once where they must not.
func (b *bench) report(h header, all []*trial, missing []string) error {
	m := cells(all)
	fmt.Print("\n## Longest time with two masters in ms\n\n", grid(used(all), m, (*cell).twoMasters))
	for _, line := range append(troubles(used(all), m), missing...) {
		fmt.Println("-", line)
	}

	// The medians belong in docs/benchmarks.md, so the page does not repeat them.
	fmt.Print(medians(all, m))

	if b.out != "" {
		if err := b.write(h, all, missing); err != nil {
			return err
		}
	}

	var faulty []error
	for _, t := range all {
		switch {
		case t.err != nil && (t.c.ours || len(m[[2]string{t.c.slug, t.f.name}].took) == 0):
			faulty = append(faulty, fmt.Errorf("%s, %s, run %d: %w", t.c.slug, t.f.name, t.run, t.err))
		case t.never && t.c.ours:
			faulty = append(faulty, fmt.Errorf("%s, %s, run %d: nobody took over", t.c.slug, t.f.name, t.run))
		}
	}
	return errors.Join(append(faulty, overlaps(m)...)...)
}

// write writes the page, the table of all runs and the plot. Contenders that were not measured this time keep their
// earlier runs.
func (b *bench) write(h header, measured []*trial, missing []string) error {
	all := slices.DeleteFunc(slices.Clone(measured), func(t *trial) bool { return t.c.slug == releaseSlug })
	if b.isPartial() {
		kept, err := keptTrials(filepath.Join(b.out, tableFile), all)
		if err != nil {
			return err
		}
		all = append(all, kept...)
		missing = nil
	}

	if err := os.MkdirAll(b.out, 0o755); err != nil {
		return err
	}
	m := cells(all)
	return errors.Join(
		os.WriteFile(filepath.Join(b.out, "failover.md"), []byte(markdown(h, all, m, missing)), 0o644),
		os.WriteFile(filepath.Join(b.out, tableFile), table(all), 0o644),
		os.WriteFile(filepath.Join(b.out, "failover.svg"), plot(all, m), 0o644),
	)
}

// overlaps returns an error for each fault after which two commands ran at once with the default settings.
// A partition is left out, because both sides work without a quorum.
func overlaps(m map[[2]string]*cell) (found []error) {
	for _, f := range faults {
		c := m[[2]string{"interlok-ha-1s-5", f.name}]
		if f.name != "partition" && c != nil && len(c.together) > 0 && c.together.most() > 0 {
			found = append(found, fmt.Errorf("%s: two commands ran at once for %s ms", f.name, ms(c.together.most())))
		}
	}
	return found
}

// used are the contenders of the trials, in their order.
func used(all []*trial) []contender {
	has := map[string]bool{}
	for _, t := range all {
		has[t.c.slug] = true
	}
	var list []contender
	for _, c := range append(contenders(), releaseContender("")) {
		if has[c.slug] {
			list = append(list, c)
		}
	}
	return list
}

// markdown is the page. It has measurements, and no verdicts.
func markdown(h header, all []*trial, m map[[2]string]*cell, missing []string) string {
	var s strings.Builder
	p := func(format string, args ...any) { fmt.Fprintf(&s, format, args...) }
	p("# Takeover times\n\n")
	p("![take-over times](failover.svg)\n\n")
	p("Three nodes, each in its own network namespace. A time runs from just before the fault until " +
		"another node acts as master. [failover.csv](failover.csv) has every run.\n\n")
	p("## Longest time with two masters in ms\n\nA `+` means that two still acted when the run ended. "+
		"A time of 5 ms can be a single line that our test program wrote before it read that it had lost its role. "+
		"keepalived has two masters for as long as the test lets the fault last; both its processes are frozen, "+
		"but only one of ours. "+
		"In a freeze, our keeper ends the command. If the whole machine froze, "+
		"only [fencing](../guarantees.md#fencing) would keep it from acting when it wakes.\n\n%s\n",
		grid(used(all), m, (*cell).twoMasters))
	for _, line := range append(troubles(used(all), m), missing...) {
		p("- %s\n", line)
	}
	p("\n## How\n\n")
	for _, f := range faults {
		p("- **%s**: %s.\n", f.name, f.what)
	}
	p("\nFaults are spread evenly over the first %.0f %% of a heartbeat interval. "+
		"What acts as master writes the time every 5 ms:\n\n", 100*latest)
	last := ""
	for _, c := range used(all) {
		if c.name != last {
			t := all[slices.IndexFunc(all, func(t *trial) bool { return t.c.slug == c.slug })]
			p("- **%s** (%s; measured on %s): %s\n", c.name, t.version, t.date, c.how)
		}
		last = c.name
	}
	p("\nWritten by `make bench-failover` on %s: %d cores, load %s before and %s after; one cluster at a time.\n",
		h.began.UTC().Format(time.DateOnly), runtime.NumCPU(), h.loadBefore, h.loadAfter)
	return s.String()
}

// medians returns the table of the median takeover times, with its heading.
func medians(all []*trial, m map[[2]string]*cell) string {
	return "\n## Median time in ms\n\n" + grid(used(all), m, (*cell).median)
}

// grid is a table with a row for each contender and a column for each fault.
func grid(list []contender, m map[[2]string]*cell, figure func(*cell) string) string {
	var s strings.Builder
	s.WriteString("| |")
	for _, f := range faults {
		fmt.Fprintf(&s, " %s |", f.name)
	}
	s.WriteString("\n|" + strings.Repeat("---|", len(faults)+1))
	for _, c := range list {
		fmt.Fprintf(&s, "\n| %s, %s |", c.name, c.settings)
		for _, f := range faults {
			fmt.Fprintf(&s, " %s |", figure(m[[2]string{c.slug, f.name}]))
		}
	}
	return s.String() + "\n"
}

// troubles are the runs that gave no time, and the changes of master that no
// fault asked for.
func troubles(list []contender, m map[[2]string]*cell) (lines []string) {
	for _, c := range list {
		unasked := 0
		for _, f := range faults {
			k := m[[2]string{c.slug, f.name}]
			if k == nil {
				continue
			}
			unasked += k.unasked
			if k.never > 0 {
				lines = append(lines, fmt.Sprintf("%s, %s, %s: nobody took over in %d runs",
					c.name, c.settings, f.name, k.never))
			}
			if k.failed > 0 {
				lines = append(lines, fmt.Sprintf("%s, %s, %s: %d runs not measured",
					c.name, c.settings, f.name, k.failed))
			}
		}
		if unasked > 0 {
			lines = append(lines, fmt.Sprintf("%s, %s: %d changes of master before the fault",
				c.name, c.settings, unasked))
		}
	}
	return lines
}
