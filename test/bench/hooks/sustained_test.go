//go:build linux

package hooks

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

var sustain = flag.Duration("sustain", 0, "for how long TestSustained delivers messages; 0 skips it")

// TestSustained delivers messages at the full rate under interlok-ha run, and prints each tenth of the time. The
// program ends with its term, so the end of a term fails the test.
func TestSustained(t *testing.T) {
	if !*measure || *sustain == 0 {
		t.Skip("needs -measure and -sustain")
	}
	run := cluster{role: "bench-command"}.start(t)
	fmt.Println("\n| until | messages a second | p99 | CPU for a message | resident MiB of the three instances |")
	fmt.Println("|---|---|---|---|---|")
	for part := range time.Duration(10) {
		before := run.cpu()
		r := run.turn(load{Use: useDeliver, Effects: 1, Callers: 64, For: *sustain / 10})
		if r.Err != "" {
			t.Fatal(r.Err)
		}
		var memory []string
		for _, pid := range run.processes()[:3] {
			memory = append(memory, strconv.Itoa(resident(t, pid)>>20))
		}
		fmt.Printf("| %v | %.0f | %.1f ms | %d µs | %s |\n", *sustain/10*(part+1), r.Rate, r.P99.Seconds()*1e3,
			run.cpuForEach(r.Messages, before).Microseconds(), strings.Join(memory, ", "))
	}
}

// resident returns the resident memory of a process, in bytes.
func resident(t *testing.T, pid int) int {
	var size, pages int
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err == nil {
		_, err = fmt.Sscan(string(statm), &size, &pages)
	}
	if err != nil {
		t.Fatal(err)
	}
	return pages * os.Getpagesize()
}
