package electiontest

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// TestFoundingChaos plays clusters that init has made. Machines join behind splits, are installed anew, renamed and
// removed. There is never a second master (S1), and no committed record is lost (S18).
func TestFoundingChaos(t *testing.T) {
	t.Parallel()
	const onDisk = "\ncache sync\ndurable true"
	for _, f := range effort.Every(4, []fleet{
		{"three", "quorum 2" + onDisk, "votes=1 votes=1 votes=1", 3},
		{"a witness", "quorum 2" + onDisk, "votes=1 votes=1 witness", 3},
		{"five", "quorum 3" + onDisk, "votes=1 votes=1 votes=1 votes=1 votes=1", 5},
		{"a database", "quorum 2\nstore true" + onDisk, "votes=1 votes=1", 2},
	}) {
		t.Run(f.name, func(t *testing.T) {
			sum := new(total)
			inParallel(t, int(*hours*2+0.999), f.lifeAfterInit, sum.add)
			t.Logf("%.1f hours: %v, %d commits", sum.virtual.Hours(), sum, sum.acked)
		})
	}
}

func (f fleet) lifeAfterInit(seed uint64) *Scenario {
	o := &operator{fleet: f, r: rand.New(rand.NewPCG(seed, 67)), options: strings.Fields(f.slots)}
	for slot := range o.options {
		setup := "listed"
		if slot == 0 && seed%2 == 0 {
			setup = "init"
		}
		o.running = append(o.running, o.setUp(slot, setup))
	}
	o.do("start %s", strings.Join(o.running, " "))
	o.now += 60 * time.Second
	procedures := []func(slot int){o.joinBehindSplit, o.reinstall, o.renameAll, o.replaceAndRemove, o.reboot}
	for range 7 {
		o.do("net loss=%v", []float64{0, 0.05}[o.r.IntN(2)])
		procedures[o.r.IntN(len(procedures))](o.r.IntN(len(o.running)))
		o.do("net loss=0")
		o.now += 75 * time.Second
		o.do("expect one")
	}
	const net = "net delay=200us..5ms dup=0.01 reorder=0.02:300ms drift=0.001"
	return parse("seed %d\n%s\nbarrier 500ms\nworkend 2s\n%s\n%s%s", seed, f.settings, net, &o.text, &o.actions)
}

func (o *operator) setUp(slot int, setup string) string {
	defer func(options string) { o.options[slot] = options }(o.options[slot])
	o.options[slot] += " setup=" + setup
	return o.install(slot)
}

// join adds a machine with either kind of token.
func (o *operator) join(slot int) string {
	return o.setUp(slot, []string{"unlisted", "later"}[o.r.IntN(2)])
}

// joinBehindSplit starts enough new machines for a cluster where they cannot reach the real one. They go again later.
func (o *operator) joinBehindSplit(int) {
	joined := strings.Join([]string{o.join(0), o.join(0), o.join(0)}, ",")
	o.do("split %s all", joined)
	o.do("start %s", joined)
	o.now += 40 * time.Second
	o.do("crash %s", joined)
	o.do("start %s", joined)
	o.wait(40 * time.Second)
	o.do("heal")
	o.now += 45 * time.Second
	o.do("crash %s", joined)
}

// reinstall empties the disk of one machine while the others are off, and starts it first, beside two new ones. Losing
// more disks would lose the last commits, which only a quorum has.
func (o *operator) reinstall(slot int) {
	joined := o.join(0) + "," + o.join(0)
	o.do("crash all")
	o.do("wipe %s", o.running[slot])
	o.do("start %s %s", o.running[slot], joined)
	o.now += 45 * time.Second
	o.do("expect none")
	o.do("crash %s", joined)
	o.startInAnyOrder()
}

// renameAll gives every machine a new host name during a power cut.
func (o *operator) renameAll(int) {
	o.do("crash all")
	for _, name := range o.running {
		o.do("rename %s %[1]s-%d proved", name, o.now.Milliseconds())
	}
	o.startInAnyOrder()
}

func (o *operator) startInAnyOrder() {
	for _, i := range o.r.Perm(len(o.running)) {
		o.wait(10 * time.Second)
		o.do("start %s", o.running[i])
	}
}

// replaceAndRemove replaces a dead or running machine, which then runs beside its successor for a while.
func (o *operator) replaceAndRemove(slot int) {
	old := o.running[slot]
	if o.r.IntN(2) == 0 {
		o.do("crash %s", old)
	}
	o.running[slot] = o.join(slot)
	o.do("start %s", o.running[slot])
	o.now += 30 * time.Second
	o.do("remove %s", old)
	o.wait(2 * time.Second)
	o.mishap(slot)
	o.do("start %s", old)
	o.now += 75 * time.Second
	isGone := func(name string) bool { return !slices.Contains(o.running, name) }
	o.do("expect voters %s", strings.Join(slices.DeleteFunc(slices.Clone(o.nodes), isGone), ","))
	o.do("crash %s", old)
}
