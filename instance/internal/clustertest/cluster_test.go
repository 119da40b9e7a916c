package clustertest

import (
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/fileio"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	clusters  = flag.Int("clusters", effort.Count(2, 12), "how many seeds to try")
	debug     = flag.Bool("debug", false, "add the events of each election and cache to the story")
	follow    = flag.String("order", "", "add the order with this id to the story")
)

// The clusters have a lease of one second.
const (
	delay   = 200 * time.Millisecond
	retries = 5
	lease   = delay * retries
)

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler)) // Package flow logs each step that fails.
	fileio.Intercept = func(*os.File, func(*os.File) error) error {
		time.Sleep(time.Millisecond) // This is the duration of a sync, in simulated time.
		return nil
	}
	os.Exit(m.Run())
}

// cluster is the simulated world of one seed.
type cluster struct {
	t        *testing.T
	seed     uint64
	rng      *rand.Rand // Only the goroutine that draws the faults uses it.
	quorum   int
	rulesOff rule.Set
	dir      string
	began    time.Time
	fabric   *cachetest.Fabric
	machines []*machine
	running  sync.WaitGroup // has the goroutines of all processes

	mu      sync.Mutex // guards the fields below, and those of the machines, processes and orders
	story   []storyLine
	count   map[string]int
	orders  []*order
	gap     gap
	alarms  []alarm
	verdict []finding

	playedFor time.Duration // the simulated time up to the verdict
}

// storyLine is a line of the story. A line about an order is printed only with the findings about that order.
type storyLine struct {
	order *order
	text  string
}

func newCluster(t *testing.T, seed uint64) *cluster {
	c := &cluster{
		t:      t,
		seed:   seed,
		rng:    rand.New(rand.NewPCG(seed, 0xc105)),
		dir:    folderInMemory(t),
		began:  time.Now(),
		fabric: cachetest.NewFabric(seed),
		count:  map[string]int{},
	}

	names := []string{"a", "b"}
	if seed%3 == 0 {
		names = append(names, "c")
		c.quorum = 2
	}
	for _, name := range names {
		c.machines = append(c.machines, &machine{name: name, addr: c.fabric.Host(name).Addr()})
	}

	// The pause has to be right also if the idle side of a split wins.
	if seed%4 == 1 {
		c.rulesOff = rule.Idle
	}

	// On a slow link, callers go on for long while a split heals.
	link := cachetest.Link{Delay: pick(c.rng, 200*time.Microsecond, 5*time.Millisecond, 20*time.Millisecond)}
	c.fabric.SetLink(link)
	c.tell(nil, "the cluster has the machines %v, a quorum of %d, and a delay of %v", names, c.quorum, link.Delay)
	return c
}

func folderInMemory(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "clustertest")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func upTo(rng *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(rng.Int64N(int64(limit)))
}

// now is the clock of all machines.
func (c *cluster) now() time.Duration { return time.Hour + time.Since(c.began) }

// tell adds a line to the story. The order is nil for a line about the whole cluster.
func (c *cluster) tell(o *order, format string, a ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tellLocked(o, format, a...)
}

func (c *cluster) tellLocked(o *order, format string, a ...any) {
	text := fmt.Sprintf("%8.3f s  ", time.Since(c.began).Seconds()) + fmt.Sprintf(format, a...)
	c.story = append(c.story, storyLine{o, text})
}

// locked calls f under the cluster's mutex.
func (c *cluster) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// play runs the callers beside the given faults, lets the cluster come to rest, and judges the outcome.
func (c *cluster) play(faults []fault) {
	defer c.close()
	for _, m := range c.machines {
		c.start(m)
	}
	if !c.settle() {
		return
	}

	callers := c.startCallers()
	for _, f := range faults {
		time.Sleep(lease + upTo(c.rng, 2*lease))
		c.locked(func() { c.count[f.name]++ })
		f.inject(c)

		// The next fault sometimes comes before the cluster has recovered.
		if c.rng.IntN(5) > 0 && !c.settle() {
			break
		}
	}

	isSettled := c.settle()
	callers.finish()
	if isSettled {
		c.judge()
	}
}

func (c *cluster) close() {
	c.playedFor = time.Since(c.began)
	c.fabric.HealAll()
	for _, m := range c.machines {
		c.kill(m, killProcess)
	}
	c.running.Wait()
	time.Sleep(time.Minute) // The last probes of memberlist need simulated time to end.
}

const replayCommand = "go test ./instance/internal/clustertest -run '%s' -clusters 1 -seed %d"

// report fails the test with the first finding of each kind, and with the story that has led to it.
func (c *cluster) report() {
	counts := map[findingKind]int{}
	for _, f := range c.verdict {
		counts[f.kind]++
	}

	for _, f := range c.verdict {
		count := counts[f.kind]
		delete(counts, f.kind)
		if count == 0 {
			continue
		}

		var story []string
		for _, line := range c.story {
			if line.order == nil || line.order == f.order || (line.order.id == *follow) {
				story = append(story, line.text)
			}
		}
		replay := fmt.Sprintf(replayCommand, c.t.Name(), c.seed)
		c.t.Errorf("%s (%d times): %s\nreplay: %s\n%s", f.kind, count, f.text, replay, strings.Join(story, "\n"))
	}
}

func TestClusters(t *testing.T) {
	var mu sync.Mutex
	var simulated time.Duration
	total := map[string]int{}

	t.Run("seed", func(t *testing.T) {
		for n := range uint64(*clusters) {
			t.Run(fmt.Sprint(*firstSeed+n), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t, *firstSeed+n)
					c.play(c.drawFaults())
					c.report()

					mu.Lock()
					defer mu.Unlock()
					simulated += c.playedFor
					for what, count := range c.count {
						total[what] += count
					}
				})
			})
		}
	})

	t.Logf("%v were simulated", simulated.Round(time.Second))
	for _, what := range slices.Sorted(maps.Keys(total)) {
		t.Logf("%8d %s", total[what], what)
	}
}
