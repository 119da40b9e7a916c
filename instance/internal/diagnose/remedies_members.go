package diagnose

import (
	"cmp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// This file has the remedies that first have to find out which machines they are about.

// absentNames returns the known members from which no heartbeat arrives.
func (f *Facts) absentNames() []string {
	return slices.DeleteFunc(f.memberNames(), func(name string) bool {
		return name == "" || name == f.here() || f.livePeerNamed(name).Name != ""
	})
}

// mayMissInstance reports whether an instance of the cluster may be down. That is the case if a known instance is
// absent, or if this instance cannot be sure that it knows all the others.
func (f *Facts) mayMissInstance() bool {
	quorum := f.quorumInEffect()
	hasAllVotes := quorum > 1 && f.View.Votes >= 2*quorum-1 && f.View.NoMajority == ""
	knowsAll := hasAllVotes || (f.knowsMembers() && f.View.NoMajority == "")
	return len(f.absentNames()) > 0 || !knowsAll
}

// startAbsent advises starting the instances that are missing, unless all are known to run.
func (f *Facts) startAbsent(d *finding.Draft) {
	d.If(f.mayMissInstance()).With(f.startOn(f.absentPlace()))
}

// absentPlace returns the names of the missing instances, or a phrase if none is known by name.
func (f *Facts) absentPlace() string {
	return cmp.Or(strings.Join(f.absentNames(), ", "), "each machine where it is stopped")
}

// startOn advises starting an instance.
func (f *Facts) startOn(on string) finding.Part {
	return func(d *finding.Draft) {
		d.Remedy("Start the instance on %s.", on).With(f.Install.Control(on, "start"))
	}
}

// restoreCopies says how a master gets a slave that is in sync.
func (f *Facts) restoreCopies(d *finding.Draft) {
	d.If(len(f.absentNames()) > 0).With(f.startAbsent)
	f.checkLagging(d)
}

// checkLagging advises a look at the slaves that lack writes. Only the master knows their names.
func (f *Facts) checkLagging(d *finding.Draft) {
	var names []string
	for _, s := range f.Cache.Followers {
		if !s.NoCopy && (s.Behind > 0 || !s.InStep) {
			names = append(names, s.Name)
		}
	}
	slices.Sort(names)

	lagging := cmp.Or(strings.Join(names, ", "), "each slave that stays behind")
	d.Remedy("Check the disk and the network of %s, and whether a wrong MTU drops large packets. "+
		"This command shows how far each slave is behind.", lagging).
		Run(f.masterName(), shell.Interlok("cache stats"))
}

// makeReady adds a remedy for each slave that cannot take over. Drained slaves come first, because they only have to be
// resumed.
func (f *Facts) makeReady(d *finding.Draft) {
	candidates := f.liveCandidates()
	slices.SortStableFunc(candidates, func(p, q election.PeerView) int {
		return cmp.Compare(q.Why&announce.ReasonDrained, p.Why&announce.ReasonDrained)
	})

	advised := 0
	for _, p := range candidates {
		isOwn := p.Name == f.here()
		isMaster := roles.IsMaster(p.State) || (isOwn && f.isMaster())
		if isMaster || advised == maxNamedInstances {
			continue
		}

		advised++
		switch {
		case p.Why.Has(announce.ReasonDrained):
			d.Remedy("Once the work on %s is finished, end its drain, so that it may take over.", p.Name).
				Run(p.Name, shell.Interlok("resume"))
		case isOwn:
			d.With(f.unlessCopyIsUnreadable(f.repairServiceOn(p.Name)))
		default:
			d.With(statusOn(p.Name))
		}
	}

	d.If(advised == 0).Explain("A witness only votes, and never runs the service.").With(f.startOn(f.absentPlace()))
}

// spreadQuorum advises this instance's quorum for the peers that have none.
func (f *Facts) spreadQuorum(d *finding.Draft) {
	var names []string
	for _, p := range f.View.Peers {
		if f.isLive(p) && p.Quorum == 0 {
			names = append(names, p.Name)
		}
	}

	on := cmp.Or(strings.Join(names, ", "), "each machine that lacks it")
	d.Remedy("An instance without a quorum stores no such list, so set %v on %s.",
		f.Install.Value("failover.quorum", f.Settings.Election.Quorum), on).
		With(f.restartAll)
}

// setQuorum advises a quorum for a cluster that has none.
func (f *Facts) setQuorum(d *finding.Draft) {
	others := slices.DeleteFunc(f.memberNames(), func(name string) bool { return name == f.here() })
	machines := len(others) + 1

	d.If(machines < 3).Remedy("First add machines until there are three. A witness database can replace one.")
	d.If(len(f.Settings.Keys) == 0 && f.Settings.Network.Interface != "lo").
		Remedy("A quorum needs a cluster key, so follow \"Add a quorum or a key\" in docs/operating.md.")
	d.Remedy("On each machine, set %v.", f.Install.Value("failover.quorum", max(2, machines/2+1))).With(f.restartAll)
}

// masterName returns the name of the master, for a sentence.
func (f *Facts) masterName() string {
	if f.isMaster() {
		return f.here()
	}
	return cmp.Or(roles.Followed(f.View).Name, finding.Master)
}
