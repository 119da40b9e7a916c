package commit

import (
	"context"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"
)

const copyFile = "cache.copy"

// kind is a kind of fault.
type kind struct {
	name   string
	inject func(c *cluster, f fault, target *machine)
	// harmsCopy says that the fault destroys a copy. It comes first in its round, while all copies are whole.
	harmsCopy bool
}

// kinds is the deck from which faults are drawn. Splits occur twice, because they matter most together with others.
var kinds = []kind{
	{name: "kill", inject: func(_ *cluster, _ fault, m *machine) { m.kill() }},
	{name: "stop", inject: func(_ *cluster, _ fault, m *machine) { m.stop() }},
	{name: "freeze", inject: (*cluster).freeze},
	{name: "split", inject: (*cluster).splitOff},
	{name: "split", inject: (*cluster).splitOff},
	{name: "cut a link", inject: (*cluster).cutLink},
	{name: "switchover", inject: (*cluster).switchover},
	{name: "kill all", inject: (*cluster).killAll},
	{name: "power cut", inject: func(c *cluster, f fault, m *machine) { c.cutPower(f, m) }},
	{name: "power cut of all", inject: func(c *cluster, f fault, _ *machine) { c.cutPower(f, c.machines...) }},
	{name: "harm the copy", inject: (*cluster).harmCopy, harmsCopy: true},
	{name: "power cut beside stale copies", inject: (*cluster).cutPowerBesideStale},
	{name: "harm the copy beside stale copies", inject: (*cluster).harmCopyBesideStale, harmsCopy: true},
}

// fault is a kind with all its random choices. They are drawn in advance, so that a seed always gives the same ones.
type fault struct {
	kind
	atMaster bool    // the target is the master, if there is one
	target   int     // selects the target otherwise
	other    int     // selects a second host
	variant  bool    // selects one of two forms of the fault
	share    float64 // selects a place in a file
	restart  bool    // instances that are down start again at once
	lag      time.Duration
	pause    time.Duration
}

// plan draws the faults, and groups them into rounds.
func plan(rng *rand.Rand, count int) (rounds [][]fault) {
	var deck []int
	room := 0
	for range count {
		if len(deck) == 0 {
			deck = rng.Perm(len(kinds))
		}
		f := fault{
			kind:     kinds[deck[0]],
			atMaster: rng.IntN(2) == 0,
			target:   rng.IntN(1000),
			other:    rng.IntN(1000),
			variant:  rng.IntN(2) == 0,
			share:    rng.Float64(),
			restart:  rng.IntN(3) > 0,
			lag:      lease/2 + time.Duration(rng.Int64N(int64(2*lease))),
			pause:    time.Duration(rng.Int64N(int64(3 * lease))),
		}
		deck = deck[1:]
		if room == 0 || f.harmsCopy {
			rounds = append(rounds, nil)
			room = 1 + rng.IntN(3)
		}
		rounds[len(rounds)-1] = append(rounds[len(rounds)-1], f)
		room--
	}
	return rounds
}

// inject causes a fault, and lets it last for its pause.
func (c *cluster) inject(f fault) {
	candidates := c.machines
	if f.harmsCopy {
		candidates = candidates[:c.copies]
	}
	target := candidates[f.target%len(candidates)]
	master, _ := c.master()
	if f.atMaster && master != nil {
		target = master
	}
	c.note("%s: target %s, master %t", f.name, target.name, target == master)
	f.inject(c, f, target)
	if f.restart {
		c.startAll()
	}
	time.Sleep(f.pause)
}

func (c *cluster) freeze(_ fault, m *machine) {
	c.frozen[m] = true
	m.signal(syscall.SIGSTOP)
}

// otherHost returns a host other than the machine's. It can be that of the database.
func (c *cluster) otherHost(f fault, m *machine) int {
	return (m.host + 1 + f.other%(c.network.hosts-1)) % c.network.hosts
}

// splitOff separates the machine from the rest, alone or with another host. An earlier split ends.
func (c *cluster) splitOff(f fault, m *machine) {
	side := []int{m.host}
	if f.variant {
		side = append(side, c.otherHost(f, m))
	}
	c.note("one side has the hosts %v", side)
	c.split = c.network.around(side...)
	c.network.cut(c.split)
}

func (c *cluster) cutLink(f fault, m *machine) {
	c.split = append(c.split, link{m.host, c.otherHost(f, m)})
	c.note("the cut links are %v", c.split)
	c.network.cut(c.split)
}

// switchover requests a hand-over. During another fault the master may refuse it.
func (c *cluster) switchover(fault, *machine) {
	if m, _ := c.master(); m != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 4*lease)
		defer cancel()
		successor, err := m.api.HandOver(ctx, "", 2*lease)
		c.note("%s hands over to %q: %v", m.name, successor, err)
	}
}

func (c *cluster) killAll(fault, *machine) {
	for _, m := range c.machines {
		m.signal(syscall.SIGKILL)
	}
	for _, m := range c.machines {
		m.kill()
	}
}

// cutPower ends machines so that their peers notice only silence, and drops what their disks have not synced.
func (c *cluster) cutPower(f fault, machines ...*machine) {
	var killed []func()
	silence := slices.Clone(c.split)
	for _, m := range machines {
		killed = append(killed, m.disk.powerOff())
		silence = append(silence, c.network.around(m.host)...)
	}
	c.network.cut(silence)
	for i, m := range machines {
		m.signal(syscall.SIGKILL)
		killed[i]()
	}
	if f.variant {
		f.share = 0
	}
	for _, m := range machines {
		m.kill()
		m.disk.powerOn(f.share)
	}
	time.Sleep(lease / 4) // the machines are still cut off while their keepers report the deaths
	c.network.cut(c.split)
}

func (c *cluster) harmCopy(f fault, m *machine) {
	m.kill()
	if f.variant {
		c.note("deleted: %t", m.disk.remove(copyFile))
	} else {
		c.note("damaged: %t", m.disk.damage(copyFile, f.share))
	}
}

// besideStale plays the worst case of a quorum, which single faults seldom combine into. A minority is cut off and
// becomes stale. Then the machine is hit, and starts again on the side of that minority, so that it is the only one
// there that had the latest writes. Of two copies, the stale one gets the third vote instead.
func (c *cluster) besideStale(f fault, m *machine, hit func()) {
	var stale []int
	for i := range c.quorum - 1 {
		stale = append(stale, (m.host+1+(f.other+i)%(c.copies-1))%c.copies)
	}
	c.note("the hosts %v become stale", stale)
	c.split = c.network.around(stale...)
	c.network.cut(c.split)
	time.Sleep(f.lag)
	hit()
	side := []int{m.host}
	if c.copies > 2 {
		side = append(side, stale...)
	}
	c.note("one side has the hosts %v", side)
	c.split = c.network.around(side...)
	c.network.cut(c.split)
	c.startAll()
	time.Sleep(3 * lease) // time for an election that must not lose anything
}

func (c *cluster) cutPowerBesideStale(f fault, m *machine) {
	if m.host >= c.copies {
		m = c.machines[0]
	}
	c.besideStale(f, m, func() { c.cutPower(f, m) })
}

func (c *cluster) harmCopyBesideStale(f fault, m *machine) {
	if c.copies == 2 { // with the other copy stale, this would destroy the only one
		c.harmCopy(f, m)
		return
	}
	c.besideStale(f, m, func() { c.harmCopy(f, m) })
}
