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

const dailySeeds, dailyInstances = 2000, 8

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
		t.Run(pair, func(t *testing.T) {
			release, later, _ := strings.Cut(pair, "..")
			was, is := buildRandom(t, release, release), buildRandom(t, later, release)
			c := &comparison{release: release, rules: intended}
			report := func(t *testing.T, found []difference, counts string) {
				if len(found) > 0 {
					d := found[0]
					t.Errorf("%v\n%d stories differ; repeat this one with: SYSTEM_TESTS=1 go test ./test/compat "+
						"-run TestRandomPrograms -between %s -seed %s %s", d, len(found), pair, d.seed(), counts)
				}
			}
			for done := 0; done < *seeds && !t.Failed(); done += dailySeeds {
				first, n := *firstSeed+done, min(dailySeeds, *seeds-done)
				report(t, c.compare(was.inMemory(t, first, n), is.inMemory(t, first, n)), "-seeds 1 -instances 0")
			}
			t.Run("instances", func(t *testing.T) {
				for seed := *firstSeed; seed < *firstSeed+*instances; seed++ {
					t.Run(fmt.Sprint(seed), func(t *testing.T) {
						t.Parallel()
						if old, now := onInstances(t, seed, was, is); !t.Failed() {
							report(t, c.compare(old, now), "-seeds 0 -instances 1")
						}
					})
				}
			})
			t.Logf("%d lines were equal; the rules for intended differences ended these stories: %v", c.equal, c.used)
			if isWhole := *seeds >= dailySeeds && *instances >= dailyInstances; isWhole && later == "" {
				for _, name := range c.unusedRules() {
					t.Errorf("the intended difference %q does not occur", name)
				}
			}
		})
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

func (b randomBuild) inMemory(t *testing.T, first, n int) string {
	args := []string{fmt.Sprint("-seed=", first), fmt.Sprint("-seeds=", n)}
	out, code := call(t, "sh", slices.Concat([]string{"-c", `exec "$@" 2>&1`, "sh"}, b.command, args)...)
	if code != 0 || !strings.Contains("\n"+out, fmt.Sprintf("\n%d\t", first+n-1)) {
		t.Fatalf("the program for %s exits with %d after:\n%s", b.binary, code, out[max(0, len(out)-8000):])
	}
	return out
}

// onInstances plays a seed with both builds at the same time, because they mostly wait.
func onInstances(t *testing.T, seed int, was, is randomBuild) (old, now string) {
	var both sync.WaitGroup
	both.Go(func() { t.Run("was", func(t *testing.T) { old = was.onInstance(t, seed) }) })
	both.Go(func() { t.Run("is", func(t *testing.T) { now = is.onInstance(t, seed) }) })
	both.Wait()
	return old, now
}

// onInstance starts the program for each term, and ends the term as the program requests. With an odd seed the program
// embeds its instance.
func (b randomBuild) onInstance(t *testing.T, seed int) string {
	settings := []string{
		"failover.cache.max.entries=100", "failover.workload.stop.timeout=2m", "failover.alone.wait=0",
	}
	r := newTrial(t, userProgram{settings: settings}, b.binary, b.command)
	for term := 1; ; term++ {
		args := []string{fmt.Sprint("-seed=", seed), fmt.Sprint("-term=", term), "-socket=" + r.cluster.Socket("a")}
		run := lab.Run{Name: "a", Program: []string{b.binary, "run"}, Command: slices.Concat(r.command, args)}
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
