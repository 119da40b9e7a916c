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

// reportPauses prints the page of results, and writes it to pauses.md unless the flag -only was set. It returns an
// error if a series of pauses could not be completed. It also returns an error if a cluster with the recommended lease
// has restarted its service after a pause of at most promisedPause.
func (b *bench) reportPauses(page string, all []*series) error {
	fmt.Println(page)
	var faulty []error
	if b.out != "" && !b.isPartial() {
		file := filepath.Join(b.out, "pauses.md")
		faulty = append(faulty, os.MkdirAll(b.out, 0o755), os.WriteFile(file, []byte(page), 0o644))
	}
	for _, s := range all {
		if err := s.verdict(); err != nil {
			faulty = append(faulty, fmt.Errorf("%s, pauses of the %s: %w", s.c.slug, s.victim, err))
		}
	}
	return errors.Join(faulty...)
}

func (s *series) verdict() error {
	hasPromise := isAdvised(s.c)
	for _, length := range pauseLengths {
		if hasPromise && length <= promisedPause && s.restarts[length] > 0 {
			return fmt.Errorf("a pause of %v has restarted the service", length)
		}
	}
	if s.never {
		return errors.New("nobody took over")
	}
	return s.err
}

func pausesPage(h header, runs int, all []*series, missing []string) string {
	var page strings.Builder
	p := func(format string, args ...any) { fmt.Fprintf(&page, format, args...) }
	var overrun time.Duration
	for _, s := range all {
		overrun = max(overrun, s.overrun)
	}
	conditions := fmt.Sprintf("Written by `make bench-failover` on %s: %d cores, load %s before and %s after; "+
		"%d clusters side by side. No pause lasted more than %d ms too long.", h.began.UTC().Format(time.DateOnly),
		runtime.NumCPU(), h.loadBefore, h.loadAfter, len(all), overrun.Milliseconds()+1)

	p("# Needless restarts\n\n")
	p("A row names a tool and its lease: the time between heartbeats × the number of missed heartbeats that starts " +
		"a takeover. A column names the length of a pause.\n\n")
	p("Each number counts the restarts in %d pauses. A single number is for pauses of the master. "+
		"Three numbers are for pauses of the master, of the other machines, and of the switch. "+
		"In each cluster the master's machine then dies, and the last column has the median time of the takeover."+
		"\n\n| |", runs)
	for _, length := range pauseLengths {
		p(" %v s |", length.Seconds())
	}
	p(" takeover |\n|%s\n", strings.Repeat("---|", len(pauseLengths)+2))
	for len(all) > 0 {
		row := all[:len(victimsOf(all[0].c))]
		all = all[len(row):]
		p("| %s, %s | %s |\n", row[0].c.name, row[0].c.settings, strings.Join(pauseCells(row), " | "))
	}
	p("\n%s\n", conditions)
	for _, tool := range missing {
		p("\nNot installed: %s.\n", tool)
	}
	return page.String()
}

// pauseCells returns the cells for the series of one contender.
func pauseCells(row []*series) (cells []string) {
	var took []time.Duration
	for _, s := range row {
		if s.err != nil || s.never {
			return slices.Repeat([]string{"not measured"}, len(pauseLengths)+1)
		}
		took = append(took, s.took)
	}
	for _, length := range pauseLengths {
		var counts []string
		for _, s := range row {
			counts = append(counts, fmt.Sprint(s.restarts[length]))
		}
		cells = append(cells, strings.Join(counts, "/"))
	}
	slices.Sort(took)
	return append(cells, fmt.Sprintf("%.1f s", took[len(took)/2].Seconds()))
}
