package clustertest

import (
	"os"
	"slices"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/test/failovertest"
)

// fault is something that happens to a cluster. When inject returns, all machines run and are connected again.
type fault struct {
	name   string
	inject func(*cluster)
}

var (
	killOfMaster = fault{"kills of the master", func(c *cluster) { c.crash(c.master(), killProcess, 0) }}
	slowDeath    = fault{"slow deaths", func(c *cluster) { c.crash(c.master(), killProcess, upTo(c.rng, lease/2)) }}
	deadMachine  = fault{"dead machines", func(c *cluster) { c.crash(c.master(), killMachine, 0) }}
	killOfSlave  = fault{"kills of a slave", func(c *cluster) { c.crash(c.slave(), killProcess, 0) }}
	handover     = fault{"handovers", (*cluster).handOver}
	restart      = fault{"restarts", func(c *cluster) { c.restart(pick(c.rng, c.machines...)) }}
	killOfAll    = fault{"kills of all", (*cluster).killAll}
	pauseOfOne   = fault{"pauses", func(c *cluster) { c.pause(pick(c.rng, c.machines...), upTo(c.rng, 3*lease)) }}
	staggered    = fault{"masters that die alone", (*cluster).dieAlone}
	idleSlave    = fault{"splits with an idle slave", func(c *cluster) { c.split(c.slave(), unplugged) }}
	idleMaster   = fault{"splits with an idle master", func(c *cluster) { c.split(c.master(), unplugged) }}
	busySplit    = fault{"splits with two busy sides", func(c *cluster) { c.split(c.slave(), stillServing) }}
	allFaults    = []fault{
		killOfMaster, slowDeath, deadMachine, killOfSlave, handover, restart, killOfAll, pauseOfOne, staggered,
		idleSlave, idleSlave, idleMaster, busySplit,
	}
)

func (c *cluster) drawFaults() (faults []fault) {
	for range 4 {
		faults = append(faults, pick(c.rng, allFaults...))
	}
	return faults
}

// processOf returns the instance that runs on a machine, or nil.
func (c *cluster) processOf(m *machine) (p *process) {
	c.locked(func() { p = m.process })
	return p
}

// master returns the first machine whose service works. Without one it returns any machine.
func (c *cluster) master() (found *machine) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.machines, func(m *machine) bool { return m.process != nil && m.process.isServing })
	return c.machines[max(0, i)]
}

func (c *cluster) slave() *machine { return pick(c.rng, c.others(c.master())...) }

func (c *cluster) others(than *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(c.machines), func(m *machine) bool { return m == than })
}

// death says what dies in a crash.
type death int

const (
	killProcess death = iota // The keeper of the process then announces the death.
	killMachine
)

// kill ends the process of a machine at once, if there is one.
func (c *cluster) kill(m *machine, how death) { c.killSlowly(m, how, 0) }

// killSlowly is like kill, but the sockets of the process stay open and silent for the given time, in which the kernel
// frees its memory.
func (c *cluster) killSlowly(m *machine, how death, dying time.Duration) {
	synctest.Wait()
	p := c.processOf(m)
	if p == nil {
		c.fabric.Kill(m.name)
		return
	}

	// The next process gets a copy of the disk, because the goroutines of this one go on for a moment.
	written := os.DirFS(c.cacheDir(m))
	m.starts++
	c.must(os.CopyFS(c.cacheDir(m), written))
	votes := &failovertest.Disk{}
	c.must(votes.Save(m.votes.Load()))
	m.votes = votes

	c.noteInterruption(m)
	c.locked(func() { m.process = nil })
	if dying > 0 {
		c.fabric.Stall(m.name)
		time.Sleep(dying)
	}

	if how == killMachine {
		c.fabric.Off(m.name)
	} else {
		c.fabric.Kill(m.name)
	}
	p.end()
	p.engine.End()
	p.ledger.End()
}

// crash kills the process of a machine, which takes the given time to end, and starts it again later.
func (c *cluster) crash(m *machine, how death, dying time.Duration) {
	if how == killMachine {
		c.tell(nil, "the machine %s dies", m.name)
		c.locked(func() { c.gap.hasUnprovedDeath = true })
	} else {
		c.tell(nil, "%s is killed, and takes %v to end", m.name, dying)
	}
	c.openGapUnlessSettled()
	synctest.Wait()
	p := c.processOf(m)
	lastList := *p.lastList.Load() // The goroutines of a killed process go on, and would change it.
	c.killSlowly(m, how, dying)
	if how == killProcess {
		p.startKeeper(lastList)
	}

	time.Sleep(lease/2 + upTo(c.rng, 4*lease))
	c.start(m)
	c.closeGap()
}

func (c *cluster) killAll() {
	c.tell(nil, "all instances are killed")
	c.openGapUnlessSettled()
	c.locked(func() { c.gap.hasUnprovedDeath = true })
	for _, m := range c.machines {
		c.kill(m, killProcess)
	}

	// Without a quorum, the slave's disk may lack the last commits, so it may work before it has fetched them.
	c.openGap()
	for _, i := range c.rng.Perm(len(c.machines)) {
		time.Sleep(upTo(c.rng, lease/2))
		c.start(c.machines[i])
	}
	c.closeGap()
}

func (c *cluster) handOver() {
	m := c.master()
	err := c.processOf(m).manager.HandOver(heartbeat.InstanceID{}, "an operator's order")
	c.tell(nil, "%s is ordered to hand over, and answers %v", m.name, err)
	time.Sleep(lease)
}

// stop ends the process of a machine gracefully.
func (c *cluster) stop(m *machine) {
	c.tell(nil, "%s is stopped", m.name)
	p := c.processOf(m)
	p.leave()
	<-p.manager.Done()

	p.end()
	time.Sleep(lease) // The cache saves its entries.
	c.kill(m, killProcess)
}

func (c *cluster) restart(m *machine) {
	c.openGapUnlessSettled()
	c.stop(m)
	time.Sleep(upTo(c.rng, 2*lease))
	c.start(m)
	c.closeGap()
}

// dieAlone stops a slave, and kills the master that has gone on. The slave returns first.
func (c *cluster) dieAlone() {
	master := c.master()
	slave := c.slave()
	c.openGap()
	c.stop(slave)
	time.Sleep(upTo(c.rng, 5*lease))

	c.tell(nil, "%s is killed", master.name)
	c.kill(master, killProcess)
	c.start(slave)
	time.Sleep(3*lease + upTo(c.rng, 3*lease))
	c.start(master)
	c.closeGap()
}

func (c *cluster) freeze(m *machine) (thaw func()) {
	p := c.processOf(m)
	thawed := make(chan struct{})
	c.locked(func() { p.thawed = thawed })
	c.fabric.Stall(m.name)

	return func() {
		c.fabric.Wake(m.name)
		c.locked(func() { p.thawed = nil })
		close(thawed)
	}
}

func (c *cluster) pause(m *machine, duration time.Duration) {
	c.tell(nil, "%s pauses for %v", m.name, duration)
	c.openGap()
	thaw := c.freeze(m)
	time.Sleep(duration)
	thaw()
	c.closeGap()
}

// isolation says what a machine loses in a split besides its peers.
type isolation int

const (
	stillServing isolation = iota
	unplugged              // The machine has neither callers nor a receiver.
)

func (c *cluster) split(m *machine, how isolation) {
	c.splitFor(m, how, upTo(c.rng, pick(c.rng, 2*lease, 10*lease, 30*lease)), pick(c.rng, 0, lease/2))
}

// splitFor cuts a machine off. An unplugged one reaches callers and the receiver by lag later than its peers.
func (c *cluster) splitFor(m *machine, how isolation, duration, lag time.Duration) {
	c.tell(nil, "%s is cut off for %v, unplugged: %v", m.name, duration, how == unplugged)
	c.openGap()
	c.locked(func() { m.isUnplugged = how == unplugged })
	for _, other := range c.others(m) {
		c.fabric.Cut(m.name, other.name)
	}

	time.Sleep(duration)
	c.tell(nil, "the split heals")
	c.fabric.HealAll()
	c.closeGap()
	time.Sleep(lag)
	c.locked(func() { m.isUnplugged = false })
}

// isSettled reports whether there is one master, whose slaves are all in sync.
func (c *cluster) isSettled() bool {
	masters := 0
	for _, m := range c.machines {
		p := c.processOf(m)
		if p == nil {
			return false
		}

		s := p.cache.Status()
		lags := func(f cache.Follower) bool { return !f.InStep }
		switch {
		case s.Master && p.engine.Leads() && len(s.Followers) == len(c.machines)-1:
			masters++
			if slices.ContainsFunc(s.Followers, lags) {
				return false
			}
		case !s.Following.InStep:
			return false
		}
	}
	return masters == 1
}

// settle waits until the cluster has been settled for two leases, in which the copies exchange their diverged entries.
func (c *cluster) settle() bool {
	since := time.Now()
	for deadline := since.Add(time.Minute); time.Since(since) < 2*lease; time.Sleep(delay / 2) {
		if !c.isSettled() {
			since = time.Now()
		}
		if time.Now().After(deadline) {
			c.locked(func() { c.find(unsettled, nil, "the cluster has no master with slaves in sync after a minute") })
			return false
		}
	}

	c.tell(nil, "the cluster has settled")
	c.locked(c.forgetGap)
	return true
}
