package life

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

var soakRounds = flag.Int("soak", 120, "number of changes of master in the procedure soak")

// growth lists what an instance uses, and by which factor and which further amount that may vary.
var growth = map[string]struct{ factor, extra float64 }{
	"resident bytes":                 {1.1, 4 << 20},
	"descriptors":                    {1, 3},
	"threads":                        {1, 4},
	"interlok_ha_process_heap_bytes": {1.3, 4 << 20},
	"interlok_ha_process_goroutines": {1, 4},
}

// soak changes the master again and again, in four ways. One instance lives through it all, and must not grow.
func (l *life) soak(stayer *host) {
	restart := func(h *host) { l.stop(h); l.start(h) }
	crash := func(h *host) { l.allowed++; kill(instance)(l, h)() }
	drain := func(h *host) { l.allowed++; l.order(h, "drain", "--force"); l.order(h, "resume") }
	ways := []func(*host){l.switchover, drain, restart, crash}
	samples := map[string][]float64{}
	for range *soakRounds {
		m, way := l.target(0), l.rng.IntN(len(ways))
		if m == stayer {
			way %= 2
		}
		ways[way](m)
		l.awaitWhole()
		l.judgeKept(l.starved())
		l.journal.forget() // the cache evicts old entries
		for what, value := range l.usage(stayer) {
			key := what + " of a " + unless(l.master() == stayer, "slave") + unless(l.master() != stayer, "master")
			samples[key] = append(samples[key], value)
		}
	}
	for _, key := range names(samples) {
		// The cache and its log fill during the first half. Medians hide single garbage collections.
		quarter := len(samples[key]) / 4
		if quarter < 2 {
			l.fail("test", "%d samples of %s are too few", len(samples[key]), key)
		}
		median := func(n int) float64 {
			return slices.Sorted(slices.Values(samples[key][n*quarter:][:quarter]))[quarter/2]
		}
		what, _, _ := strings.Cut(key, " of a ")
		l.t.Logf("%s: %.0f in the third quarter, %.0f in the last", key, median(2), median(3))
		if median(3) > median(2)*growth[what].factor+growth[what].extra {
			l.fail("soak", "%s grew from %.0f to %.0f", key, median(2), median(3))
		}
	}
}

func (l *life) usage(h *host) map[string]float64 {
	pid := h.find(instance).Pid
	count := func(dir string) float64 { return float64(len(must(os.ReadDir(fmt.Sprint("/proc/", pid, dir))))) }
	used := map[string]float64{"descriptors": count("/fd"), "threads": count("/task")}
	used["resident bytes"] = float64(lab.RSS(pid))
	l.await("test", func() string {
		metrics, _ := l.get(h, "/metrics")
		for line := range strings.Lines(metrics) {
			if name, value, _ := strings.Cut(strings.TrimSpace(line), " "); growth[name].factor > 0 {
				used[name] = must(strconv.ParseFloat(value, 64))
			}
		}
		return unless(len(used) == len(growth), "the metrics of %s lack some of %v", h.name, names(growth))
	})
	return used
}
