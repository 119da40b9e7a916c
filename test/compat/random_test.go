//go:build linux

package compat

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const (
	dailySeeds     = 2000
	dailyInstances = 8
	// instancesPerFullCache is odd, so that the seeds of the full caches are odd and even in turns.
	instancesPerFullCache = 9
)

var (
	firstSeed = flag.Int("seed", 0, "the first seed of the random programs")
	seeds     = flag.Int("seeds", dailySeeds, "how many random programs run in memory")
	instances = flag.Int("instances", dailyInstances, "how many random programs run on real instances")
	between   = flag.String("between", "", "OLD or OLD..NEW: the commits whose random programs are compared")
)

func TestRandomPrograms(t *testing.T) {
	system.Test(t)
	pairs := releasesSince(release050)
	if *between != "" {
		pairs = []string{*between}
	}
	for _, pair := range pairs {
		t.Run(pair, func(t *testing.T) { compareRandomPrograms(t, pair) })
	}
}

// contest compares the random programs of a release with those of a later version.
type contest struct {
	comparison
	// pair names both versions in the form of the flag -between.
	pair    string
	was, is randomBuild
}

// compareRandomPrograms compares the two versions that pair names in the form of the flag -between.
func compareRandomPrograms(t *testing.T, pair string) {
	release, later, _ := strings.Cut(pair, "..")
	c := &contest{
		comparison: comparison{release: release, rules: intended},
		pair:       pair,
		was:        buildRandom(t, release, release),
		is:         buildRandom(t, later, release),
	}
	t.Parallel() // The builds take turns, but the instances mostly wait.

	t.Cleanup(func() {
		t.Logf("%d lines were equal; rules for intended differences have ended these stories: %v", c.equal, c.used)
		isWhole := *seeds >= dailySeeds && *instances >= dailyInstances
		if isWhole && later == "" {
			for _, name := range c.unusedRules() {
				t.Errorf("the intended difference %q does not occur", name)
			}
		}
	})

	start := func(name string, test func(*testing.T)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
	start("memory", c.compareInMemory)
	for seed := *firstSeed; seed < *firstSeed+*instances; seed++ {
		start(fmt.Sprint("instances/", seed), func(t *testing.T) { c.compareOnInstances(t, seed) })

		if (seed-*firstSeed)%instancesPerFullCache != 0 {
			continue
		}

		start(fmt.Sprint("runs/", seed), func(t *testing.T) { c.compareRuns(t, seed) })
		if release != release050 && release != release060 { // These releases store no errors of effects.
			start(fmt.Sprint("outage/", seed), func(t *testing.T) { c.compareOutages(t, seed) })
		}
		start(fmt.Sprint("full-cache/", seed), func(t *testing.T) { compareFullCaches(t, seed, c.was, c.is) })
	}
}

func (c *contest) compareInMemory(t *testing.T) {
	// Release 0.7.0 hangs if a result has a cycle, so only the other releases can say what has to happen then.
	cycles := fmt.Sprint("-cycles=", c.release != release070)

	for done := 0; done < *seeds && !t.Failed(); done += dailySeeds {
		first := *firstSeed + done
		n := min(dailySeeds, *seeds-done)
		old := c.was.inMemory(t, first, n, cycles)
		now := c.is.inMemory(t, first, n, cycles)
		c.expectEqual(t, old, now, "in memory", "-seeds 1 -instances 0")
	}
}

func (c *contest) compareOnInstances(t *testing.T, seed int) {
	// In turns, each version opens what the other has stored, and a command runs under the other's instance.
	turns := []randomBuild{{c.was.command, c.is.binary}, {c.is.command, c.was.binary}}
	old, now, mixed := playSeed(t, seed, hundredEntries, c.was, c.is, turns...)
	if !t.Failed() {
		c.expectEqual(t, old, now, "on real instances", "-seeds 0 -instances 1")
		c.expectEqual(t, old, mixed, "when the versions take turns", "-seeds 0 -instances 1")
	}
}

// expectEqual fails the test if the stories differ, and names the flags that repeat the shortest of them.
func (c *contest) expectEqual(t *testing.T, old, now, where, flags string) {
	t.Helper()
	found := c.compare(old, now)
	if len(found) > 0 {
		t.Errorf("%d stories differ %s; repeat one with: SYSTEM_TESTS=1 go test ./test/compat "+
			"-run TestRandomPrograms -between %s -seed %s %s\n%v",
			len(found), where, c.pair, found[0].seed(), flags, found[0])
	}
}

// randomBuild is the program testdata/programs/random, built against one version.
type randomBuild struct {
	command []string
	// binary is the interlok-ha of that version.
	binary string
}

// buildRandom builds against a commit, or against today's code for "". The program uses only the release's names.
func buildRandom(t *testing.T, commit, release string) randomBuild {
	p, source, binary := userProgram{name: "random"}, must(filepath.Abs("../..")), lab.Binary()
	if commit != "" {
		source, binary = sourceOf(t, commit), programOf(t, commit)
	}
	if commit == release050 {
		p.tags = "release050"
	}
	return randomBuild{[]string{p.build(t, source, binary), fmt.Sprint("-only050=", release == release050)}, binary}
}

func (b randomBuild) inMemory(t *testing.T, first, n int, cycles string) string {
	args := []string{cycles, fmt.Sprint("-seed=", first), fmt.Sprint("-seeds=", n)}
	out, code := call(t, "sh", slices.Concat([]string{"-c", `exec "$@" 2>&1`, "sh"}, b.command, args)...)
	if code != 0 || !strings.Contains("\n"+out, fmt.Sprintf("\n%d\t", first+n-1)) {
		t.Fatalf("the program for %s exits with %d after:\n%s", b.binary, code, out[max(0, len(out)-3000):])
	}
	return out
}

// playSeed plays a seed on real instances with each version, and with the builds that take turns.
func playSeed(
	t *testing.T, seed int, limits []string, was, is randomBuild, turns ...randomBuild,
) (old, now, mixed string) {
	var plays sync.WaitGroup
	start := func(name string, printed *string, builds ...randomBuild) {
		plays.Go(func() { t.Run(name, func(t *testing.T) { *printed = playTerms(t, seed, limits, builds) }) })
	}
	start("was", &old, was)
	start("is", &now, is)
	start("mixed", &mixed, turns...)
	plays.Wait()
	return old, now, mixed
}

// hundredEntries limits the cache of a history on real instances.
var hundredEntries = []string{"failover.cache.max.entries=100"}

// playTerms starts the next build for each term, and ends the term as the program requests. With an odd seed the
// program embeds its instance.
func playTerms(t *testing.T, seed int, limits []string, builds []randomBuild) string {
	settings := append([]string{"failover.workload.stop.timeout=2m", "failover.alone.wait=0"}, limits...)
	r := newTrial(t, userProgram{settings: settings}, "", nil)
	for term := 1; ; term++ {
		b := builds[(term-1)%len(builds)]
		args := []string{fmt.Sprint("-seed=", seed), fmt.Sprint("-term=", term), "-socket=" + r.cluster.Socket("a")}
		command := slices.Concat(r.command, b.command, args)
		run := lab.Run{Name: "a", Program: []string{b.binary, "run"}, Command: command}
		if seed%2 == 1 {
			run.Program, run.Command = run.Command, nil
		}
		r.instance = r.cluster.Run(run)
		switch printed, request := awaitRequest(r, term); request {
		case "stop":
			r.end(syscall.SIGTERM)
		case "kill":
			r.end(syscall.SIGKILL)
		default:
			r.instance.KillHard()
			return printed
		}
	}
}

// awaitRequest waits for the program's nth line "please REQUEST", and also returns all that it has printed.
func awaitRequest(r *trial, n int) (printed, request string) {
	size := int64(0)
	lab.Wait(r.t, fmt.Sprint("the end of term ", n), 2*time.Minute, func() (found bool) {
		before := size
		if size = must(os.Stat(r.path("printed"))).Size(); size == before {
			return false
		}
		printed = string(must(os.ReadFile(r.path("printed"))))
		if parts := strings.Split(printed, "\nplease "); len(parts) > n {
			request, _, found = strings.Cut(parts[n], "\n")
		}
		return found
	})
	return printed, request
}
