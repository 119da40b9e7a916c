package diagnose

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// This file finds a candidate that was started without the service of the others. Each instance judges only itself,
// because the heartbeats of earlier releases and of Go programs do not show what their sender runs.

// NoService is the reason why an instance is not ready if [Facts.LacksService] is true.
const NoService = "it lacks the command, unit or floating address of the others"

// provides reports whether a peer is a candidate that has a service which this instance lacks.
func (f *Facts) provides(p election.PeerView) bool {
	if f.Work != nil || p.Why.Has(heartbeat.ReasonWitness) {
		return false
	}
	// FlagCommand is all that earlier releases send. It may also stand for a floating address without a command.
	hasNothing := len(f.Settings.Network.Addresses) == 0 && len(f.Settings.Health.Command) == 0
	return p.Service.Has(heartbeat.ServiceCommand) || hasNothing && p.Flags.Has(heartbeat.FlagCommand)
}

// providers returns the names of the peers that have a service which this instance lacks. A peer that has died or
// left stays in the list until it returns without the service, because this instance still cannot replace it.
func (f *Facts) providers() []string {
	names := slices.Clone(f.Uptime.providers)
	for _, p := range f.View.Peers {
		if !f.isLive(p) {
			continue
		}
		names = slices.DeleteFunc(names, func(name string) bool { return name == p.Name })
		if f.provides(p) {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	return names
}

// LacksService reports whether this instance may become master, but would not run the service of the others.
func (f *Facts) LacksService() bool {
	return !f.View.Why.Has(heartbeat.ReasonWitness) && len(f.providers()) > 0
}

// AbleProviders returns the live peers that may be master, and have the service that this instance lacks.
func (f *Facts) AbleProviders() []election.PeerView {
	if !f.LacksService() {
		return nil
	}
	const unable = heartbeat.Barring &^ heartbeat.ReasonLate // a peer is late only for a moment
	return slices.DeleteFunc(slices.Clone(f.View.Peers), func(p election.PeerView) bool {
		return !f.isLive(p) || !f.provides(p) || p.Why.Has(unable)
	})
}

// lacksCommand reports whether this instance has a command, and the peer has none. That peer may run a function in its
// place, which heartbeats do not show.
func (f *Facts) lacksCommand(p election.PeerView) bool {
	return f.hasCommand() && !p.Flags.Has(heartbeat.FlagCommand)
}

func (f *Facts) hasCommand() bool { return f.Work != nil && len(f.Work.Command) > 0 }

func lacksWork(f *Facts, l *findings) {
	if f.LacksService() {
		l.add(true, admin.ProblemStandby, "missing",
			"this instance may become master, but lacks the command, unit or floating address that %s has: "+
				"give it the same, or make it a witness with failover.candidate = false; "+
				"if no instance is to have one any more, restart this one last",
			f.providers()[0])
	}
}
