//go:build linux

package main

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

// report prints what was seen as a table, and keeps it if -results is given.
func report(t *testing.T, all []result) {
	t.Helper()
	if len(all) == 0 {
		return
	}
	var b strings.Builder
	fmt.Fprintf(&b, "# Many instances on one machine\n\n")
	line := func(what string, value func(r result) string) {
		fmt.Fprintf(&b, "| %s |", what)
		for _, r := range all {
			fmt.Fprintf(&b, " %s |", value(r))
		}
		b.WriteString("\n")
	}
	line("instances", func(r result) string { return fmt.Sprint(r.n) })
	b.WriteString("|---|" + strings.Repeat("---|", len(all)) + "\n")

	line("heartbeat interval; lease", func(r result) string { return fmt.Sprintf("%v; %v", r.delay, r.down()) })
	line("time from the last start to a master (predicted maximum)", func(r result) string {
		return fmt.Sprintf("%s (%s)", seconds(r.election-r.startup), seconds(r.soonest()))
	})
	line("claims made; masters elected", func(r result) string { return fmt.Sprintf("%d; %d", r.claims, r.masters) })
	line("takeover after `kill -9` (median; maximum)", func(r result) string { return spread(r.killed) })
	line("takeover if the keeper is killed too", func(r result) string { return spread(r.killedBoth) })
	line("rolling restart, a tenth at a time", func(r result) string { return seconds(r.restart) })
	line("CPU of a slave; of the master, % of a core", func(r result) string {
		return fmt.Sprintf("%.2f; %.2f", percent(r.slave, r.window), percent(r.master, r.window))
	})
	line("CPU per packet, relative to a program that only receives", func(r result) string { return fmt.Sprintf("%.2f", r.ratio()) })
	line("memory of a slave; the master; its keeper, MiB", func(r result) string {
		return fmt.Sprintf("%.1f; %.1f; %.1f", mib(r.slaveRSS), mib(r.masterRSS), mib(r.keeperRSS))
	})
	fmt.Fprintf(&b, "\nWritten by `make bench-scale` on %s: %d cores, %s, load %s at the end. "+
		"The instances have no command, and share one network namespace. "+
		"A cluster that would send more than %d packets a second to each core gets a longer delay.\n",
		time.Now().UTC().Format(time.DateOnly), runtime.NumCPU(), runtime.Version(), load(), perCore)
	fmt.Print("\n" + b.String() + "\n")
	if *results != "" {
		if err := os.WriteFile(*results, []byte(b.String()), 0o644); err != nil {
			t.Error(err)
		}
	}
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }

func mib(n int) float64 { return float64(n) / (1 << 20) }

func spread(list []time.Duration) string {
	if len(list) == 0 {
		return ""
	}
	slices.Sort(list)
	return fmt.Sprintf("%s; %s", seconds(middle(list)), seconds(list[len(list)-1]))
}

func load() string {
	b, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	return strings.Join(strings.Fields(string(b))[:2], " and ")
}
