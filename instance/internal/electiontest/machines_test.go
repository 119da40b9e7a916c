package electiontest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// fleet is a cluster whose machines are replaced. Each word of slots is a place for one machine, with the options
// of the nodes that stand there. The first ones found the cluster, and the others are spares.
type fleet struct {
	name     string
	settings string
	slots    string
	founders int
}

var fleets = []fleet{
	{"three", "quorum 2", "votes=1 votes=1 votes=1", 3},
	{"three and a spare", "quorum 2", "votes=1 votes=1 witness votes=1", 3},
	{"five and a spare", "quorum 3", "votes=1 votes=1 votes=1 votes=1 votes=1 votes=1", 5},
	{"two votes", "quorum 2", "votes=2 votes=1", 2},
	{"on disk", "quorum 2\ncache sync\ndurable true", "votes=1 votes=1 votes=1 votes=1", 3},
	{"on disk, with loans", "quorum 2\ncache sync\ndurable true", "votes=1 votes=1 nocopy votes=1", 3},
	{"with a database", "quorum 2\ncache sync\ndurable true\nstore true", "votes=1 votes=1 votes=1", 2},
}

// TestMachinesChaos replaces, reboots, renames, clones and restores machines, during splits and crashes. There is never
// a second master (S1), no committed record is lost (S18), the cluster is not stuck (L5), and the voters come to rest
// (L6).
func TestMachinesChaos(t *testing.T) {
	t.Parallel()
	for _, f := range effort.Every(8, fleets) {
		t.Run(f.name, func(t *testing.T) {
			sum := new(total)
			inParallel(t, int(*hours*2+0.999), f.life, sum.add)
			t.Logf("%.1f hours: %v, %d commits", sum.virtual.Hours(), sum, sum.acked)
		})
	}
}

// operator writes the scenario of a fleet.
type operator struct {
	fleet
	r       *rand.Rand
	now     time.Duration
	options []string // of each slot
	running []string // the node in each slot
	nodes   []string
	text    strings.Builder // the nodes
	actions strings.Builder
}

func (f fleet) life(seed uint64) *Scenario {
	o := &operator{fleet: f, r: rand.New(rand.NewPCG(seed, 45)), options: strings.Fields(f.slots)}
	for slot := range o.options {
		if slot == f.founders {
			o.now += 45 * time.Second
		}
		o.running = append(o.running, o.install(slot))
		o.do("start %s", o.running[slot])
	}
	o.now += 45 * time.Second
	procedures := []func(slot int){
		o.replace, o.replaceDead, o.rollOut, o.reboot, o.rename, o.clone, o.powerCut, o.restore,
	}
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

func (o *operator) do(format string, a ...any) {
	fmt.Fprintf(&o.actions, "%v %s\n", o.now, fmt.Sprintf(format, a...))
}

// wait lets a random time pass, often a very short one, since steps of the voters take milliseconds.
func (o *operator) wait(most time.Duration) {
	if o.r.IntN(3) == 0 {
		most = 30 * time.Millisecond
	}
	o.now += time.Duration(o.r.Int64N(int64(most)))
}

// install adds a machine that is fit for the slot.
func (o *operator) install(slot int) string {
	name := fmt.Sprint("n", len(o.nodes))
	o.nodes = append(o.nodes, name)
	fmt.Fprintf(&o.text, "node %s %s\n", name, o.options[slot])
	return name
}

// split cuts the network in two for a while. The node one is on another side than the node other.
func (o *operator) split(one, other string) {
	side := []string{one}
	for _, name := range o.nodes {
		if name != one && name != other && o.r.IntN(2) == 0 {
			side = append(side, name)
		}
	}
	o.do("split %s all", strings.Join(side, ","))
}

// mishap may crash a machine or split the network, and puts that right again.
func (o *operator) mishap(but int) {
	others := slices.Delete(slices.Clone(o.running), but, but+1)
	switch victim := others[o.r.IntN(len(others))]; o.r.IntN(3) {
	case 0:
		o.do("crash %s", victim)
		o.wait(20 * time.Second)
		o.do("start %s", victim)
	case 1:
		o.split(victim, "")
		o.wait(20 * time.Second)
		o.do("heal")
	}
}

// replace starts a new machine, and stops the old one once the new one is ready.
func (o *operator) replace(slot int) {
	old := o.running[slot]
	o.running[slot] = o.install(slot)
	o.do("start %s", o.running[slot])
	o.now += 8 * time.Second
	o.do("stop %s", old)
	if o.options[slot] != "votes=2" { // no majority is left if its stop is disturbed
		o.wait(2 * time.Second)
		o.mishap(slot)
	}
	if strings.Contains(o.slots, "nocopy") { // it may have continued alone, and the others then ask for its copy
		o.now += 30 * time.Second
		o.do("start %s", old)
		o.now += 30 * time.Second
		o.do("stop %s", old)
	}
}

// replaceDead replaces a machine that was lost with its disk.
func (o *operator) replaceDead(slot int) {
	if o.options[slot] == "votes=2" {
		return
	}
	o.do("crash %s", o.running[slot])
	o.running[slot] = o.install(slot)
	o.wait(15 * time.Second)
	o.do("start %s", o.running[slot])
	o.wait(8 * time.Second)
	o.mishap(slot)
}

// rollOut starts new machines for all, and then stops the old ones at once or in quick succession.
func (o *operator) rollOut(int) {
	old := slices.Clone(o.running)
	for slot := range old {
		o.running[slot] = o.install(slot)
	}
	o.do("start %s", strings.Join(o.running, " "))
	o.now += 10 * time.Second
	for _, name := range old {
		o.do("stop %s", name)
		o.wait(3 * time.Second)
	}
}

// reboot lets a spare borrow a seat. Another machine fails while it does, or while the seat is given back.
func (o *operator) reboot(slot int) {
	how := "crash"
	if o.options[slot] != "votes=2" && o.r.IntN(2) == 0 { // without two votes no successor opens, which L3 expects
		how = "stop"
	}
	o.do("%s %s", how, o.running[slot])
	o.wait(8 * time.Second)
	o.mishap(slot)
	o.now += 10 * time.Second
	o.do("start %s", o.running[slot])
	o.now += 5 * time.Second
	o.wait(2 * time.Second)
	o.mishap(slot)
}

// rename starts a machine under a new name. Only the machine with two votes needs a proof that it is no copy.
func (o *operator) rename(slot int) {
	name, proof := o.running[slot], "proved"
	if o.options[slot] != "votes=2" {
		proof = []string{"proved", "container", ""}[o.r.IntN(3)]
	}
	o.do("crash %s", name)
	o.do("rename %s %s-%d %s", name, name, o.now.Milliseconds(), proof)
	o.wait(10 * time.Second)
	o.do("start %s", name)
	o.wait(8 * time.Second)
	o.mishap(slot)
}

// clone starts a copy of a running machine under another name, on the other side of a split. The original goes later.
func (o *operator) clone(slot int) {
	original := o.running[slot]
	o.running[slot] = o.install(slot)
	o.do("clone %s %s", original, o.running[slot])
	if len(o.nodes)%2 == 0 {
		o.do("rename %[1]s %[1]s container", o.running[slot])
	}
	o.split(o.running[slot], original)
	o.do("start %s", o.running[slot])
	o.wait(40 * time.Second)
	o.do("heal")
	o.now += 45 * time.Second
	o.do("stop %s", original)
}

// restore puts a machine back to a snapshot, of a time before another one was away for a while.
func (o *operator) restore(slot int) {
	if o.options[slot] == "votes=2" { // no majority is left without its votes
		return
	}
	name := o.running[slot]
	o.do("snapshot %s", name)
	o.now += 5 * time.Second
	o.mishap(slot)
	o.now += 45 * time.Second
	o.do("crash %s", name)
	o.do("restore %s", name)
	o.wait(10 * time.Second)
	o.do("start %s", name)
	o.wait(8 * time.Second)
	o.mishap(slot)
}

// powerCut crashes all machines, shortly after one has begun to pass its seat on.
func (o *operator) powerCut(slot int) {
	o.do("stop %s", o.running[slot])
	o.wait(time.Second)
	o.do("crash all")
	for _, i := range o.r.Perm(len(o.running)) {
		o.wait(10 * time.Second)
		o.do("start %s", o.running[i])
	}
}
