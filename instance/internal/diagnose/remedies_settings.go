package diagnose

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// This file has the remedies that change settings.

// restartAll puts a setting into effect that was changed on all machines.
func (f *Facts) restartAll(d *finding.Draft) { d.With(f.Install.Restart(finding.EachMachine)) }

// showSettings adds the command that prints the settings to the last remedy.
func (f *Facts) showSettings(on string) finding.Part {
	return func(d *finding.Draft) {
		command := shell.Interlok("config show")
		if f.Install.File != "" {
			command = command.Then("", f.Install.File)
		}
		d.If(!f.Install.IsLibrary).Run(on, command)
	}
}

// listPeers advises failover.peers if the cluster relies on multicast.
func (f *Facts) listPeers(d *finding.Draft) {
	d.If(len(f.Settings.Network.Peers) == 0).
		Remedy("To do without multicast, which most clouds lack, list the addresses of all machines as %v on each.",
			f.Install.Setting("failover.peers"))
}

// alignGeneration has the remedies for instances that differ in failover.cluster.generation.
func (f *Facts) alignGeneration(d *finding.Draft) {
	d.Explain("The generation is a number that is increased after a restore. On %s it is %d.",
		f.here(), f.Settings.Generation).
		Remedy("Look up failover.cluster.generation on %v.", f.OtherGeneration).
		With(f.showSettings(f.OtherGeneration.String())).
		Remedy("Stop the instances with the smaller number. Write the greater one as %v there, and start them.",
			f.Install.Setting("failover.cluster.generation"))
}

// copyService says how one machine gets the same service as another.
func (f *Facts) copyService(from, to string) finding.Part {
	return func(d *finding.Draft) {
		d.Remedy("Compare failover.address and failover.workload.unit, and the command that each instance starts.").
			With(f.showSettings("both machines")).
			Remedy("Copy what differs from %s to %s.", from, to).
			With(f.Install.Restart(to))
	}
}

// makeRoomForCopy has the remedies for a slave whose memory limit is too low for the master's cache.
func (f *Facts) makeRoomForCopy(d *finding.Draft) {
	d.Remedy("To double its memory, set %v on %s.", f.Install.CacheSize(2*f.Install.CacheBytes), f.here()).
		If(f.View.Why.Has(announce.ReasonWitness)).
		Remedy("Or let this witness keep no copy: set %v.", f.Install.Value("failover.cache.copy", false))
	d.With(f.Install.Restart(f.here()))
}

// enlargeCache advises doubling the limit of entries if a cache is near it, and otherwise the limit of memory.
func (f *Facts) enlargeCache(d *finding.Draft) {
	for _, c := range f.Cache.Caches {
		if limit := c.Spec.MaxEntries; limit > 0 && c.Entries >= limit-limit/20 {
			f.doubleEntries(d, limit)
			return
		}
	}
	f.Install.DoubleCache(d)
}

// doubleEntries advises doubling the limit on the number of entries.
func (f *Facts) doubleEntries(d *finding.Draft, limit int) {
	d.Remedy("To keep twice as many, set %v on each machine.", f.Install.Value("failover.cache.max.entries", 2*limit)).
		With(f.restartAll)
}

// rememberLonger has the remedies for a workflow that forgets its ids too early. other applies unless memory is short.
func (f *Facts) rememberLonger(s archive.Status, other string) finding.Part {
	return func(d *finding.Draft) {
		switch {
		case s.Loss.Cause != "" && s.Loss.Cause != archive.NoMemory:
			d.Remedy("%s", finding.Capital(other))
		case s.Shortage != nil:
			d.Remedy("On %s, set %v.", f.plain(s.Shortage.Machines), f.Install.CacheSize(s.Shortage.MaxBytes)).
				With(f.restartAll)
		default:
			// The machine with the least memory limits the archive, and it may be another one than this.
			d.If(s.Loss.Machines != "").Remedy("Raise failover.cache.max.bytes on %s.", f.plain(s.Loss.Machines))
			f.Install.DoubleCache(d)
			d.If(s.Key == "").Remedy("If a shorter time is enough, ask the developer to set it with profiler.Remember.")
		}
	}
}

// lengthenLease advises a lease that would have outlasted the worst gap in the heartbeats.
func (f *Facts) lengthenLease(d *finding.Draft) {
	delay := f.WorstGap.Delay
	needsRetries := f.WorstGap.NeedsRetries
	retries := f.Settings.Election.Retries
	if needsRetries {
		retries = 5
	}

	d.Explain("A master is replaced after %v of silence. The change below makes that %v: %d heartbeats, %v apart.",
		f.Settings.Down(), time.Duration(retries)*delay, retries, delay).
		Remedy("To outlast such a pause, set %v on each machine. A takeover then takes longer.",
			f.Install.Delay(delay)).
		If(needsRetries).
		Remedy("Also set %v.", f.Install.Value("failover.retries", retries))
	f.restartAll(d)
}
