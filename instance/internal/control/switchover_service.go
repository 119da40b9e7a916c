package control

import (
	"context"
	"errors"
	"slices"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// WatchSwitchover notes the state of the cluster before a switchover. Call the result with the name that
// [Control.Switchover] has returned. It succeeds when the service has worked on that successor for steadyTime. It
// undoes nothing, because the election moves a service that fails, and the former master is free to take it.
func (c *Control) WatchSwitchover() func(ctx context.Context, successor string) error {
	before, _ := c.cfg.Election.View() // The switchover returns the same error.
	before = c.withSelf(before)
	w := c.newServiceWatch(before)

	return func(ctx context.Context, successor string) error {
		isOther := func(p election.PeerView) bool { return p.Name != successor }
		w.successors = []string{successor}
		w.peers = func(v election.View) election.View {
			v = c.withSelf(v)
			v.Peers = slices.DeleteFunc(v.Peers, isOther)
			if roles.Followed(v).ID.IsZero() {
				v.Follow = heartbeat.Sighting{}
			}
			return v
		}

		nextMaster := ""
		last, isProved, err := w.await(ctx, func(v election.View) bool {
			if master := roles.Followed(c.withSelf(v)); master.State == heartbeat.StateMaster && isOther(master) {
				nextMaster = master.Name
			}
			return nextMaster != ""
		})

		hint := c.cfg.Target.Sprintf("check the service with %s", shell.Interlok("status"))
		switch {
		case errors.Is(err, context.Canceled):
			return apierror.New(admin.KindUnavailable,
				"the instance was stopped before the service worked on "+successor, hint+" on another machine")
		case errors.Is(err, context.DeadlineExceeded):
			if former := roles.Followed(before); former.Name != "" && isOther(former) {
				hint += c.cfg.Target.Sprintf("; go back with %s", shell.Interlok("switchover --to", former.Name))
			}
			return w.lateError(last, hint)
		case err != nil || isProved:
			return err
		}

		fate, _ := w.describeFates(ctx)
		if nextMaster != "" {
			fate += "; " + nextMaster + " has taken over"
		}
		return apierror.New(admin.KindRefused, "the switchover has failed"+fate, hint)
	}
}

// withSelf returns the view v with this instance among the peers, as the others see it. A switchover can be ordered
// on its successor.
func (c *Control) withSelf(v election.View) election.View {
	self := election.PeerView{
		ID:    c.cfg.ID,
		Name:  c.cfg.Settings.Name,
		State: v.State,
		Epoch: v.Epoch,
		Why:   c.cfg.Facts(v).Why(),
	}
	self.Eligible = !self.Why.Has(announce.Barring)

	v.Peers = append([]election.PeerView{self}, v.Peers...)
	if v.State.Reigns() {
		v.Follow.Instance = self.ID
	}
	return v
}
