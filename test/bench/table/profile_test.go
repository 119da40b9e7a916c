//go:build linux

package table

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// profile plays further turns while perf records all processes of the side. It writes the recording, and a report that
// has each function with the share of its callees.
func (s *side) profile(line string, l turn.Load) {
	const duration = 4 * time.Second

	must(s.t, os.MkdirAll(*profile, 0o750))
	path := filepath.Join(*profile, strings.NewReplacer("/", "-", ":", "-").Replace(line))
	pids := strings.ReplaceAll(strings.Trim(fmt.Sprint(withDescendants(s.roots)), "[]"), " ", ",")

	perf := machine{}.command("perf", "record", "-q", "-g", "-F", "999", "-p", pids, "-o", path+".perf")
	perf.Stderr = os.Stderr
	must(s.t, perf.Start())

	l.For = duration
	for began := time.Now(); time.Since(began) < duration; {
		s.play(l)
	}
	must(s.t, perf.Process.Signal(os.Interrupt))
	_ = perf.Wait() // It ends by that signal. If it has failed, so does the report.

	report := lab.Do(s.t, ".", "perf", "report", "-i", path+".perf", "--stdio", "--children", "-g", "none",
		"--sort", "comm,symbol", "--percent-limit", "0.3", "-q")
	must(s.t, os.WriteFile(path+".txt", []byte(strings.ReplaceAll(report, "\n\n", "\n")), 0o600))
}
