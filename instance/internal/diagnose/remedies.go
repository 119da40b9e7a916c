package diagnose

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// This file has the remedies that several findings share.

// here returns the place of a command that has to run on this instance's machine.
func (f *Facts) here() string { return f.Settings.Name }

// statusOn refers to the status of the instance that knows the cause.
func statusOn(name string) finding.Part {
	return func(d *finding.Draft) {
		d.Remedy("See the cause and its remedy in the status of %s.", name).Run(name, shell.Interlok("status"))
	}
}

// logOn refers to the log of an instance and its service.
func (f *Facts) logOn(name string) finding.Part {
	return func(d *finding.Draft) {
		d.Remedy("Find the error in the log of %s, and fix it. Under systemd, this command shows the log.", name).
			Run(name, f.logCommand())
	}
}

// logCommand returns the command that shows the log of an instance and of its units.
func (f *Facts) logCommand() shell.Command {
	command := shell.Journalctl("-n 50 -u 'interlok-ha*'")
	if f.Target.File != "" { // The pattern would mix in the logs of the machine's other clusters.
		command = shell.ServiceLog("-n 50 -u")
	}
	return finding.WithUnits(command, f.realUnits())
}

// repairServiceOn advises how to find out why the service fails on the named instance. The instance cannot see which
// restriction of its unit the command has met, so it names them all. The peers are assumed to have the same unit.
func (f *Facts) repairServiceOn(name string) finding.Part {
	if f.Sandbox == "" {
		return f.logOn(name)
	}

	// The restrictions are in the first remedy, because the text of a finding has only that one.
	return func(d *finding.Draft) {
		d.Remedy("Find the error in the log of %s. If the service works when you start it by hand, one of the "+
			"unit's restrictions stops it: %s.", name, f.Sandbox).
			Run(name, f.logCommand()).
			Remedy("To lift a restriction, edit the unit, and restart the instance.").
			Run(name, shell.Service("edit"))
	}
}

// unlessCopyIsUnreadable returns repair, unless this instance waits because of a later release's copy of the cache.
// That reason already names its remedies, and the log adds nothing.
func (f *Facts) unlessCopyIsUnreadable(repair finding.Part) finding.Part {
	if f.View.Pause == announce.UnreadableCopy {
		return f.checkAgain
	}
	return repair
}

// checkAgain follows a repair for which no command can be given.
func (f *Facts) checkAgain(d *finding.Draft) {
	d.Remedy("Then check that this report is gone.").Run(f.here(), shell.Interlok("status"))
}

// copyToMaster advises a slave to copy a file to the master.
func (f *Facts) copyToMaster(d *finding.Draft) {
	d.If(!f.isMaster()).Remedy("Copy it to the same path on %s, where it can be imported.", f.masterName())
}

// testNetwork advises the checks of doctor.
func (f *Facts) testNetwork(d *finding.Draft) {
	d.Remedy("Test which machines and ports can be reached, and repair what this reports.").With(f.runDoctor)
}

// runDoctor adds doctor to the last remedy. Without the instance's file, doctor might examine another cluster.
func (f *Facts) runDoctor(d *finding.Draft) {
	if file := f.Settings.File(); file != "" {
		d.Run(f.here(), shell.Interlok("doctor", finding.Path(file)))
	} else {
		d.Run(f.here(), shell.Interlok("doctor"))
	}
}

// acknowledge says how to clear the report of a past event.
func (f *Facts) acknowledge(d *finding.Draft) { d.With(finding.Acknowledge(f.here())) }

// forceFurthest advises, as the last resort, a forced promotion of the instance that has the most writes.
func (f *Facts) forceFurthest(d *finding.Draft) {
	name := f.furthestCandidate()
	d.Remedy("Only if the missing machines are switched off, force %s to become master.", name).
		Risk("If they still run, there will be two masters. Writes that only they have are lost.").
		Run(name, shell.Interlok("promote --force --yes"))
}

// checkDisk advises a look at the disk of the state directory.
func (f *Facts) checkDisk(d *finding.Draft) {
	d.Remedy("Check whether the disk is full, read-only or broken.").
		Run(f.here(), shell.Program("df -h", f.Settings.StateDir))
}

// openCachePort has the remedies for a master's cache that slaves cannot reach. If its port is open, the cause may be a
// network path that loses large packets, on which the small heartbeats still arrive. The instances cannot determine
// whose link is at fault.
func (f *Facts) openCachePort(d *finding.Draft) {
	if f.isMaster() && f.LoopbackSetBy != "" {
		d.With(f.leaveLoopback)
		return
	}
	if master := roles.Followed(f.View); !f.isMaster() && listensOnLoopback(master) {
		d.With(admitCacheOf(master, master.Cache))
		return
	}

	port := f.Cache.Following.Addr.Port()
	if f.isMaster() {
		port = f.Cache.Addr.Port()
	}

	d.Remedy("Let the firewall of %s admit port %d for TCP and UDP.", f.masterName(), port).
		If(f.Settings.Cache.Bind.Port() == 0).
		Remedy("The port changes at each start. To keep it, set %v there. That needs no restart now.",
			f.Install.Value("failover.cache.bind", fmt.Sprint(":", port)))

	d.Remedy("Test the connection. If the port is open, check whether a wrong MTU drops large packets.").
		With(f.runDoctor)

	// Only the master knows whether any slave reaches it.
	d.If(f.isMaster() && !slices.ContainsFunc(f.Cache.Followers, f.isConnected)).
		Remedy("No slave reaches %s. If you cannot repair that, move the service to another machine.", f.here()).
		Risk("Writes that only the master has are lost.").
		Run(f.here(), shell.Interlok("switchover"))
}

// plain rewords another package's clause for an administrator; see [finding.Plain].
func (f *Facts) plain(cause string) finding.Phrase { return finding.Plain(f.here(), cause) }

// quoteAll lists names for a summary, in which a name without quotes could be read as a word of the sentence.
func quoteAll(names []string) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, strconv.Quote(name))
	}
	return strings.Join(quoted, ", ")
}
