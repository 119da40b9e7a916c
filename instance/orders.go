package instance

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/apierror"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
)

// orders implements the operator's commands, such as drain and switchover, for the API.
type orders struct{ *Node }

// Subscribe returns a channel that receives the events of this instance. The first event has the present
// state.
func (o orders) Subscribe(ctx context.Context) <-chan admin.Event {
	state := o.Status().Instance.State
	if state != admin.StateDrained && state != admin.StateMaintenance {
		state = "" // other states come from the newest event, which may be newer than this status
	}
	return o.feed.SubscribeIn(ctx, state)
}

// patience adds a deadline to ctx if it has none. The deadline allows for a complete change of master.
func (o orders) patience(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, o.s.Workload.StopTimeout+o.s.Down()+o.s.Every())
}

// until polls the election's state until done returns true. If ctx ends first, it returns a timeout error
// that names the awaited event.
func (o orders) until(ctx context.Context, what string, done func(election.View) bool) error {
	var err error
	if async.Poll(ctx, o.s.Every()/10, func() bool {
		var v election.View
		v, err = o.manager.View()
		return err != nil || done(v)
	}) {
		return apierror.Unavailable(err)
	}
	return apierror.New(admin.KindTimeout, what+" was not seen in time", "look at: interlok-ha status", ctx.Err())
}

// Drain hands mastership over. After that, this instance cannot become master until Resume is called. Without
// force, Drain refuses if no other instance could be master.
func (o orders) Drain(ctx context.Context, force bool) error {
	ctx, cancel := o.patience(ctx)
	defer cancel()
	v, err := o.manager.View()
	if err != nil || v.Drained {
		return apierror.Unavailable(err)
	}
	others := o.othersServe(v)
	if !others && !force {
		mend := "after this there would be no master: add --force if that is intended"
		if v.Maintenance > 0 && roles.IsMaster(v.State) {
			mend = "during maintenance no instance takes over by itself: first run interlok-ha switchover"
		}
		return apierror.New(admin.KindRefused, "no other instance may become master", mend)
	}
	ordered := now()
	if err := o.manager.Tell(election.Drain{}); err != nil {
		return apierror.Unavailable(err)
	}
	if roles.IsMaster(v.State) {
		err := o.until(ctx, "the end of the mastership", func(v election.View) bool { return v.State == heartbeat.StateSlave })
		if err != nil || !others {
			return err
		}
		// The drain is done. Wait briefly for a new master, so that the response can name it.
		soon, done := context.WithTimeout(ctx, o.s.Every())
		defer done()
		_ = o.until(soon, "the next master", func(v election.View) bool { return !v.Follow.Instance.IsZero() })
	}
	if force {
		return nil
	}
	return o.stillServed(ctx, ordered)
}

// othersServe reports whether another instance is master or may become master. Peers that do not receive our
// heartbeats are not counted, because they would miss the hand-over.
func (n *Node) othersServe(v election.View) bool {
	return slices.ContainsFunc(v.Peers, func(p election.PeerView) bool {
		// During maintenance no slave becomes master, but the present master keeps its role.
		return n.serves(p) && p.Confirmed && (v.Maintenance == 0 || roles.IsMaster(p.State))
	})
}

// serves reports whether a peer is master or may become master.
func (n *Node) serves(p election.PeerView) bool {
	return p.Eligible || n.positions() && roles.IsMaster(p.State)
}

// stillServed checks, after a drain, that another instance can still become master. If all instances were
// drained concurrently, none can. stillServed then undoes this instance's drain and returns an error.
func (o orders) stillServed(ctx context.Context, ordered time.Duration) error {
	// Normally only the instance with the lowest id undoes its drain, because the others wait twice as long.
	resumesFirst := func(p election.PeerView) bool {
		return p.Flags.Has(heartbeat.FlagDrained|heartbeat.FlagCandidate) && bytes.Compare(p.ID[:], o.id[:]) < 0
	}
	served := false
	err := o.until(ctx, "", func(v election.View) bool {
		since, patience := now()-ordered, 2*o.s.Every()
		if slices.ContainsFunc(v.Peers, resumesFirst) {
			patience *= 2
		}
		served = slices.ContainsFunc(v.Peers, func(p election.PeerView) bool { return o.serves(p) && p.Age < since })
		return served || since >= patience
	})
	if served || admin.KindOf(err) == admin.KindTimeout { // a timeout is no error here, because the drain itself is done
		return nil
	}
	if err == nil {
		err = apierror.Unavailable(o.manager.Tell(election.Resume{}))
	}
	return cmp.Or(err, apierror.New(admin.KindRefused, "all instances were drained at the same time, so this instance was put back into service", "add --force if no instance is to work"))
}

// Resume ends a drain, so that this instance can become master again. It waits briefly until the peers know
// this. Before that, a peer could refuse its own drain for lack of a successor.
func (o orders) Resume(ctx context.Context) error {
	_ = o.manager.Tell(election.Resume{}) // the error is ignored, because the call of o.until below returns it too
	ctx, cancel := o.patience(ctx)
	defer cancel()
	err := o.until(ctx, "the end of the drain", func(v election.View) bool { return v.State != heartbeat.StateDraining })
	soon, done := context.WithTimeout(ctx, 3*o.s.Every())
	defer done()
	_ = o.until(soon, "", func(v election.View) bool { return !v.Unaware }) // a timeout is ignored, because the drain has ended even if the others do not know it yet
	return err
}

// Promote makes this instance master if there is no master. With force it needs no votes from other
// instances.
func (o orders) Promote(ctx context.Context, force bool) error {
	ctx, cancel := o.patience(ctx)
	defer cancel()
	news := o.feed.Subscribe(ctx)
	v, err := o.manager.View()
	switch {
	case err != nil:
		return apierror.Unavailable(err)
	case roles.IsMaster(v.State):
		return nil
	case v.Why.Has(heartbeat.ReasonWitness):
		return unfit(o.s.Name, diagnose.Reason(v.Why))
	case v.Drained:
		return apierror.New(admin.KindIneligible, "this instance is drained", "interlok-ha resume")
	case !v.Follow.Instance.IsZero() && (!force || o.positions()):
		return apierror.New(admin.KindRefused, "there is a master", "hand over with: interlok-ha switchover")
	case v.Maintenance > 0 && !force:
		return apierror.New(admin.KindRefused, "during maintenance nobody becomes master", "interlok-ha maintenance off")
	}
	_ = o.manager.Tell(election.Promote{Force: force}) // the error is ignored, because the call of o.until below returns it too
	err = o.until(ctx, "the promotion", func(now election.View) bool {
		v = now
		promoted := roles.IsMaster(v.State)
		for len(news) > 0 { // the events also show mastership that lasted only for a moment
			promoted = (<-news).Type == admin.EventPromoted || promoted
		}
		return promoted
	})
	if late, ok := errors.AsType[*admin.Error](err); ok && late.Kind == admin.KindTimeout {
		if force {
			v.NoMajority = "" // this text advises to use force, which was done
		}
		f := o.localFacts(v)
		if why := cmp.Or(v.NoMajority, f.OwnReason(f.Why())); why != "" {
			late.Detail += ": " + why
		}
	}
	return err
}

// Maintenance prevents every instance of the cluster from becoming master for the duration d. With 0 it ends
// this state.
func (o orders) Maintenance(_ context.Context, d time.Duration) error {
	if o.positions() {
		mend := "drain the slaves, one by one"
		if d == 0 {
			mend = "there is no maintenance to end; a drained instance returns with: interlok-ha resume"
		}
		return apierror.New(admin.KindRefused, "protocol 3.3 has no maintenance, because its pings cannot announce it", mend)
	}
	return apierror.Unavailable(o.manager.Tell(election.SetMaintenance{For: d, At: uint32(time.Now().Unix())}))
}

// Forget removes silent instances with the given name from the voters. It is for instances that will not
// return.
func (o orders) Forget(_ context.Context, name string) error {
	v, err := o.manager.View()
	if err != nil {
		return apierror.Unavailable(err)
	}
	silent := v.Missing
	for _, p := range v.Peers {
		if p.Age > o.s.Down() && p.ID != v.Follow.Instance {
			silent = append(silent, p.Name)
		} else if p.Name == name {
			return apierror.New(admin.KindRefused, name+" is alive at "+p.Addr.String(), "stop it first; if it is dead, wait until interlok-ha status calls it silent")
		}
	}
	switch {
	case o.positions():
		return apierror.New(admin.KindRefused, "protocol 3.3 has no voting and never waits for a missing instance, so there is nothing to forget", "")
	case name == o.s.Name:
		return apierror.New(admin.KindRefused, name+" is this instance", "stop it, then run this command on another instance")
	case !slices.Contains(silent, name):
		slices.Sort(silent)
		return apierror.New(admin.KindUnknown, "no instance named "+name+" is missing here", "silent instances: "+cmp.Or(strings.Join(slices.Compact(silent), ", "), "none"))
	}
	return apierror.Unavailable(o.manager.Tell(election.Forget{Name: name}))
}
