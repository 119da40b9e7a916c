package diagnose

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
)

// This file finds a candidate that was started without the service of the others. Only an instance itself can say so,
// because the heartbeats of earlier releases do not show what their sender runs.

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
// place, which the heartbeats of earlier releases do not show.
func (f *Facts) lacksCommand(p election.PeerView) bool {
	return f.hasCommand() && !p.Flags.Has(heartbeat.FlagCommand) && !p.Service.Has(heartbeat.ServiceCommand)
}

func (f *Facts) hasCommand() bool { return f.Work != nil && len(f.Work.Command) > 0 }

func lacksWork(f *Facts, l *findings) {
	if !f.LacksService() {
		return
	}
	names := f.providers()
	name, removal := names[0], "restart this instance"
	isLive := func(p election.PeerView) bool { return f.isLive(p) && slices.Contains(names, p.Name) }
	if p := roles.FindPeer(f.View, isLive); p.Name != "" {
		name, removal = p.Name, "restart "+p.Name+" without it too"
	}
	l.add(true, admin.ProblemStandby, "missing",
		"this instance may become master, but lacks the command, function, unit or floating address that %s has: "+
			"give it the same, or make it a witness with failover.candidate = false; "+
			"if no instance is to have one any more, %s",
		name, removal)
}

// lacksAddress finds the candidates that have the service, but no floating address, although another one has. They
// stay candidates, because the address may be added or removed one machine at a time.
func lacksAddress(f *Facts, l *findings) {
	self := election.PeerView{Name: f.Settings.Name, Why: f.View.Why, Service: f.Service()}
	candidates := slices.DeleteFunc(append([]election.PeerView{self}, f.View.Peers...), func(p election.PeerView) bool {
		return !f.isLive(p) || p.Why.Has(heartbeat.ReasonWitness) || !p.Service.Has(heartbeat.ServiceCommand)
	})
	hasAddress := func(p election.PeerView) bool { return p.Service.Has(heartbeat.ServiceAddress) }
	i := slices.IndexFunc(candidates, hasAddress)
	if i < 0 {
		return
	}
	for _, p := range candidates {
		l.add(!hasAddress(p), admin.ProblemStandby, "address "+p.Name,
			"%s lacks the floating address that %s has, so nothing answers at that address while %[1]s is master: "+
				"set the same failover.address on all instances, and restart them one at a time",
			p.Name, candidates[i].Name)
	}
}
