//go:build linux

package hooks

import (
	"flag"
	"fmt"
	"path/filepath"
	"testing"
	"time"
)

var archiveFor = flag.Duration("archive", 0, "for how long TestRemember archives messages; 0 skips it")

// TestRemember compares Deliver with and without Remember, and PostgreSQL's inbox, at the full rate of 64 callers. The
// three take ten turns each. Those without Remember are a sixth as long, and before its turn the inbox gets as many
// rows as the cluster remembers. A program ends with its term, so the end of a term fails the test.
func TestRemember(t *testing.T) {
	if !*measure || *archiveFor == 0 {
		t.Skip("needs -measure and -archive")
	}
	ours := cluster{role: "bench-command"}
	plain, remembering, postgres := ours.start(t), ours.start(t), startPostgres(t, 1, network{})
	play := func(s system, l load) result {
		l.Effects, l.Callers = 1, 64
		before := s.cpu()
		r := s.turn(l)
		if r.Err != "" {
			t.Fatal(r.Err)
		}
		r.CPU = s.cpuForEach(r.Messages, before)
		return r
	}
	fill := func(s system, use string) (messages int) {
		for messages < 100_000 { // from then on each message evicts one
			messages += play(s, load{Use: use, For: time.Second}).Messages
		}
		return messages
	}
	fill(plain, useDeliver)
	ids := fill(remembering, useRemember)

	fmt.Println("\n| ids | with Remember: rate, p99, CPU for a message | without | PostgreSQL | largest instance |")
	fmt.Println("|---|---|---|---|---|")
	var rates, cpu [3]float64
	for round := range 10 {
		l := load{Use: useRemember, For: *archiveFor / 10}
		if *profile != "" {
			l.Profile = filepath.Join(*profile, fmt.Sprintf("remember-round%d.pprof", round))
		}
		with, other := play(remembering, l), load{Use: useDeliver, For: l.For / 6}
		without := play(plain, other)
		ids += with.Messages
		postgres.fillTo(ids)
		fmt.Printf("| %d |", ids)
		for i, r := range []result{with, without, play(postgres, other)} {
			fmt.Printf(" %.0f/s, %.0f ms, %d µs |", r.Rate, r.P99.Seconds()*1e3, r.CPU.Microseconds())
			rates[i], cpu[i] = rates[i]+r.Rate, cpu[i]+r.CPU.Seconds()
		}
		memory := 0
		for _, pid := range remembering.processes()[:3] {
			memory = max(memory, resident(t, pid))
		}
		fmt.Printf(" %d MiB |\n", memory>>20)
	}
	fmt.Printf("\nRemember has %.0f %% of the rate and %.0f %% of the CPU time without it, and %.2f times the rate of "+
		"PostgreSQL.\n", 100*rates[0]/rates[1], 100*cpu[0]/cpu[1], rates[0]/rates[2])
	play(remembering, load{Use: useRemember, Again: true})
}
