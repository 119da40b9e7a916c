package instance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/apierror"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
)

// Switchover hands mastership to the named instance, or to the best successor if the name is empty. It
// returns the name of the new master.
func (o orders) Switchover(ctx context.Context, to string) (string, error) {
	ctx, cancel := o.patience(ctx)
	defer cancel()
	v, err := o.settled(ctx)
	if err != nil {
		return "", err
	}
	news := o.feed.Subscribe(ctx)
	find := o.successorNamed
	if o.positions() {
		find = o.peerByAddressOrID
		if !roles.IsMaster(v.State) && !v.Follow.Instance.IsZero() {
			return "", apierror.New(admin.KindNotMaster, fmt.Sprintf("master is %s: run it there", o.whereMaster(v)),
				"in the 3.3 design only the master can be asked")
		}
	}
	isSelf := o.isSelf(v, to)
	var peer heartbeat.InstanceID
	if to != "" && !isSelf {
		if peer, err = find(v, to); err != nil {
			return "", err
		}
	}
	what := "a new master"
	switch {
	case roles.IsMaster(v.State):
		if isSelf {
			return o.s.Name, nil
		}
		if err := o.manager.HandOver(peer, "switchover"); err != nil {
			return "", cmp.Or(o.notNext(v, peer, to), handOverError(err, to))
		}
	case v.Follow.Instance.IsZero():
		return "", apierror.New(admin.KindRefused, "no master is known here", "wait for one, or look at: interlok-ha status")
	case peer == v.Follow.Instance:
		return to, nil
	default:
		if isSelf {
			peer = o.id
			f := o.localFacts(v)
			if why := f.OwnReason(f.Why() &^ heartbeat.Passing); why != "" {
				return "", unfit(to, why)
			}
		}
		if !o.signs.Load() { // the master ignores requests that are not signed
			return "", apierror.New(admin.KindNotMaster, fmt.Sprintf("master is %s: run it there", o.whereMaster(v)),
				"once heartbeats are signed, with failover.key, it can be asked from any instance")
		}
		if to == "" && !o.hasSuccessor(v) {
			return "", noSuccessor() // the master would ignore the request, and could not say why
		}
		_ = o.manager.Tell(election.Request{To: peer}) // the error is ignored, because newMaster returns it too
		what += " after a request to the present one"
	}
	master, err := o.newMaster(ctx, news, v, what)
	if err == nil && to != "" && master != to && !o.positions() {
		return "", apierror.New(admin.KindTimeout, to+" did not take over, "+master+" is master", "look at: interlok-ha status")
	}
	return master, err
}

// settled returns the election's state once a master is known, or after a short timeout. The wait bridges the
// gap between two masters during a hand-over.
func (o orders) settled(ctx context.Context) (v election.View, err error) {
	from := now()
	async.Poll(ctx, o.s.Every()/10, func() bool {
		v, err = o.manager.View()
		waited := now()-from >= 2*o.s.Every()
		return err != nil || roles.IsMaster(v.State) || !v.Follow.Instance.IsZero() || waited && v.State != heartbeat.StateOpening
	})
	return v, apierror.Unavailable(err)
}

// newMaster waits until a new master has taken over, and returns its name. v is the election's state from
// before the hand-over. After a timeout, the error says "<awaited> was not seen in time".
func (o orders) newMaster(ctx context.Context, news <-chan admin.Event, v election.View, awaited string) (name string, err error) {
	old, was := v.Follow.Instance, roles.IsMaster(v.State)
	var failed error
	err = o.until(ctx, awaited, func(v election.View) bool {
		for len(news) > 0 {
			switch e := <-news; e.Type {
			case admin.EventPromoted:
				was = false
			case election.EventHandoverFails.String():
				failed = apierror.New(admin.KindRefused, "nobody took over: "+e.Detail, "look at: interlok-ha status")
			}
		}
		if roles.IsMaster(v.State) && !was {
			name = o.s.Name
		}
		if p := roles.Followed(v); p.ID != old && roles.IsMaster(p.State) {
			name = p.Name
		}
		return failed != nil || name != ""
	})
	return name, cmp.Or(failed, err)
}

// hasSuccessor reports whether this slave or another live slave could take over from the master.
func (n *Node) hasSuccessor(v election.View) bool {
	const not = heartbeat.Barring | heartbeat.Hindering
	return !n.localFacts(v).Why().Has(not) || slices.ContainsFunc(v.Peers, func(p election.PeerView) bool {
		return !p.Why.Has(not) && p.ID != v.Follow.Instance && p.Age <= n.s.Down()
	})
}

func noSuccessor() error {
	return apierror.New(admin.KindRefused, "no other instance may become master", "interlok-ha status says why; start one, or resume one")
}

// matchingPeers returns the peers that match. If some of them are preferred, it returns only those.
func matchingPeers(v election.View, match, prefer func(election.PeerView) bool) []election.PeerView {
	list := slices.DeleteFunc(slices.Clone(v.Peers), func(p election.PeerView) bool { return !match(p) })
	if better := slices.DeleteFunc(slices.Clone(list), func(p election.PeerView) bool { return !prefer(p) }); len(better) > 0 {
		return better
	}
	return list
}

// successorNamed returns the id of the peer with the given name. It returns an error if there is no such peer
// or if the peer may not become master.
func (n *Node) successorNamed(v election.View, name string) (id heartbeat.InstanceID, err error) {
	list := matchingPeers(v, func(p election.PeerView) bool { return p.Name == name },
		func(p election.PeerView) bool { return p.Confirmed }) // prefer running instances, because one that has ended may have had the same name
	switch {
	case len(list) == 0:
		return id, apierror.New(admin.KindUnknown, "no instance named "+name+" is heard", "the names are in: interlok-ha status")
	case len(list) > 1 && list[0].Confirmed:
		return id, apierror.New(admin.KindRefused, "two instances have the name "+name, "give one of them another name with --name")
	}
	p := list[0]
	why := diagnose.Reason(p.Why &^ heartbeat.Passing)
	if why == "" && !p.Confirmed {
		why = "it does not hear this instance"
	}
	if why != "" && p.ID != v.Follow.Instance {
		return id, unfit(name, why)
	}
	return p.ID, nil
}

func unfit(name, why string) error {
	return apierror.New(admin.KindIneligible, name+" may not become master: "+why, "")
}

// handOverError converts the error of a hand-over that cannot begin to an API error with advice.
func handOverError(err error, to string) error {
	switch {
	case errors.Is(err, election.ErrNoHeir):
		return noSuccessor()
	case errors.Is(err, election.ErrNotEligible), errors.Is(err, election.ErrNoPeer):
		return apierror.New(admin.KindIneligible, to+" may not become master now", "look at: interlok-ha status")
	case errors.Is(err, election.ErrBusy):
		return apierror.New(admin.KindRefused, "a hand-over is under way", "wait for it")
	case errors.Is(err, election.ErrNotMaster):
		return apierror.New(admin.KindNotMaster, "this instance is not the master any more", "try again")
	}
	return apierror.Unavailable(err)
}

// isSelf reports whether name refers to this instance. With protocol 3.3 and multicast, all instances on a
// machine have the address host:0, so an address counts only if no peer shares it.
func (n *Node) isSelf(v election.View, name string) bool {
	another := slices.ContainsFunc(v.Peers, func(p election.PeerView) bool { return p.Name == name })
	return name == n.s.Name || n.positions() && (sameID(n.id, name) || name == n.address && !another)
}

// sameID reports whether text is the given id, written as hexadecimal digits or as a UUID.
func sameID(id heartbeat.InstanceID, text string) bool {
	return strings.ReplaceAll(strings.ToLower(text), "-", "") == id.String()
}

// peerByAddressOrID finds a peer under protocol 3.3, where instances are known only by host:port or id. A
// restarted peer is listed twice for a while, so the entry with a recent ping is preferred.
func (n *Node) peerByAddressOrID(v election.View, to string) (id heartbeat.InstanceID, err error) {
	list := matchingPeers(v, func(p election.PeerView) bool { return p.Name == to || sameID(p.ID, to) },
		func(p election.PeerView) bool { return p.Age <= 2*n.s.Every() })
	switch len(list) {
	case 0:
		return id, apierror.New(admin.KindUnknown, "no instance "+to+" is heard", "say host:port, as interlok-ha status does, or the id, from: interlok-ha status -o json")
	case 1:
		return list[0].ID, nil
	}
	return id, apierror.New(admin.KindRefused, fmt.Sprintf("%d instances are %s", len(list), to), "say the id of one, such as "+list[0].ID.String())
}

// notNext returns an error if protocol 3.3 is used and the chosen successor is not first in line. In that
// protocol a master cannot pick its successor: the slave at position 1 always takes over.
func (n *Node) notNext(v election.View, chosen heartbeat.InstanceID, to string) error {
	line := n.promotionOrder(v)
	if !n.positions() || len(line) == 0 || chosen.IsZero() || line[0].ID == chosen.String() {
		return nil
	}
	return apierror.New(admin.KindIneligible, to+" does not stand at position "+fmt.Sprint(line[0].Position),
		"position 1 is promoted, and that is "+line[0].Name+", "+line[0].ID)
}

func (n *Node) whereMaster(v election.View) string {
	f := diagnose.Facts{View: v, Protocol: diagnose.Protocol{ByTCP: n.direct != nil}}
	return f.WhereMaster()
}
