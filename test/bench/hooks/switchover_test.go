//go:build linux

package hooks

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/bench/internal/rig"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

var (
	switchovers = flag.Int("switchovers", 0, "how many switchovers TestSwitchovers makes under each load; 0 skips it")
	release     = flag.String("release", "", "a folder with the source of a release to take turns with")
	settings    = flag.String("set", "", "further settings of the instances, with spaces between them")
)

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(lab.Main(m, *measure && *switchovers > 0))
}

// switchoversInTurn is how many switchovers one cluster makes. The contestants take turns, because the speed of a
// shared machine drifts.
const switchoversInTurn = 5

// heavyLoad is what the 64 callers of testdata/loaded do.
type heavyLoad struct {
	name     string
	flags    []string
	settings []string
}

var heavyLoads = []heavyLoad{
	{name: "deliveries", flags: []string{"-deliver"}},
	{name: "committed", settings: []string{"failover.cache.replicate.asynchronously=false"}},
	{name: "asynchronous", settings: []string{
		"failover.cache.replicate.asynchronously=true", "failover.cache.commit=memory",
	}},
}

// switcher is a build of testdata/loaded, with what was measured of it.
type switcher struct {
	name, program string
	// pauses has the times from the last success of a master to the first one of its successor.
	pauses []time.Duration
	// commands has the times that the operator has waited.
	commands []time.Duration
}

// TestSwitchovers measures for how long a switchover pauses a service that works at the full rate. It fails if one is
// refused. With -release it compares this source with that one.
func TestSwitchovers(t *testing.T) {
	if !*measure || *switchovers == 0 {
		t.Skip("needs -measure and -switchovers")
	}
	rig.NeedDisk(t)

	builds := []switcher{{name: "this source", program: buildLoaded(t, "../../..")}}
	if *release != "" {
		builds = append(builds, switcher{name: "the release", program: buildLoaded(t, *release)})
	}

	table := "\n| load | build | switchovers | pause: quartiles, longest | command: quartiles, longest |\n" +
		"|---|---|---|---|---|\n"
	for _, load := range heavyLoads {
		t.Run(load.name, func(t *testing.T) {
			contestants := slices.Clone(builds)
			for left := *switchovers; left > 0; left -= switchoversInTurn {
				for i := range contestants {
					s := &contestants[i]
					t.Run(s.name, func(t *testing.T) { s.playTurn(t, load, min(left, switchoversInTurn)) })
				}
				slices.Reverse(contestants)
			}

			for _, s := range contestants {
				table += fmt.Sprintf("| %s | %s | %d | %s | %s |\n",
					load.name, s.name, len(s.pauses), quartilesOf(s.pauses), quartilesOf(s.commands))
			}
		})
	}
	fmt.Print(table)
}

// buildLoaded compiles testdata/loaded with the library in a folder.
func buildLoaded(t *testing.T, library string) string {
	source, err := filepath.Abs("testdata/loaded/main.go")
	if err != nil {
		t.Fatal(err)
	}

	program := filepath.Join(t.TempDir(), "loaded")
	lab.Do(t, library, "go", "build", "-trimpath", "-o", program, source)
	return program
}

// playTurn starts a cluster of two candidates and a witness, and moves its service so many times.
func (s *switcher) playTurn(t *testing.T, load heavyLoad, count int) {
	common := rig.Settings("failover.cache.max.entries=200000")
	c := lab.New(t, slices.Concat(common, load.settings, strings.Fields(*settings))...)
	program := append([]string{s.program}, load.flags...)
	master := c.Run(lab.Run{Name: "a", Program: program})
	slave := c.Run(lab.Run{Name: "b", Program: program})
	c.Run(lab.Run{Name: "w", Program: program, Set: []string{"failover.candidate=false"}})
	if c.Settled(time.Minute) == slave {
		master, slave = slave, master
	}

	for range count {
		time.Sleep(2 * time.Second) // This is the length of the load, in which the slave can fall behind.
		stops := master.Count("last-success")
		starts := slave.Count("first-success")

		began := time.Now()
		if _, err := adminclient.New(c.Socket(master.Name)).HandOver(t.Context(), "", time.Minute); err != nil {
			t.Fatal(err)
		}
		s.commands = append(s.commands, time.Since(began))

		stopped := loggedTime(t, master, "last-success", stops+1)
		s.pauses = append(s.pauses, loggedTime(t, slave, "first-success", starts+1).Sub(stopped))
		master, slave = slave, master
	}
}

// loggedTime waits for the n-th line that begins with a word, and returns the time in it.
func loggedTime(t *testing.T, i *lab.Instance, word string, n int) time.Time {
	line := i.WaitLog(word, n, time.Minute).Raw

	var nanoseconds int64
	if _, err := fmt.Sscanf(line, word+" %d", &nanoseconds); err != nil || nanoseconds == 0 {
		t.Fatalf("%s has logged %q, want a time", i.Name, line)
	}
	return time.Unix(0, nanoseconds)
}

func quartilesOf(times []time.Duration) string {
	if len(times) == 0 {
		return ""
	}

	sorted := slices.Sorted(slices.Values(times))
	at := func(quarters int) float64 { return sorted[(len(sorted)-1)*quarters/4].Seconds() * 1e3 }
	return fmt.Sprintf("%.1f, **%.1f**, %.1f, %.0f ms", at(1), at(2), at(3), at(4))
}
