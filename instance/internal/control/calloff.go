package control

import (
	"context"
	"strings"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// The election decides whether a handover is called off. This file passes on an operator's wish, and words the result.

// CancelSwitchover calls off the switchover, failback or drain for which this master has not begun to stop its service.
func (c *Control) CancelSwitchover(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	events := c.cfg.Events(ctx)
	if err := c.cfg.Election.Tell(election.CancelHandover{}); err != nil {
		return apierror.Unavailable(err)
	}
	if strings.HasPrefix(lastFailure(events), election.ReasonCancelled) {
		return nil
	}

	v, err := c.cfg.Election.View()
	seeStatus := apierror.SeeStatus(c.cfg.Target)
	switch {
	case err != nil:
		return apierror.Unavailable(err)
	case !c.cfg.Protocol.Features().Successors:
		return apierror.New(admin.KindRefused, "in protocol 3.3 a handover cannot be called off", seeStatus)
	case v.State == heartbeat.StateDraining:
		return apierror.New(admin.KindRefused,
			"this handover cannot be called off, because the service has been told to stop", seeStatus)
	case v.State == heartbeat.StateMaster:
		return apierror.New(admin.KindRefused, "no handover is waiting that could be called off", seeStatus)
	case v.Follow.Instance.IsZero():
		return apierror.New(admin.KindNotMaster, "only the master can call a handover off, and none is known",
			seeStatus)
	}
	return apierror.New(admin.KindNotMaster, "only the master can call a handover off",
		c.cfg.Target.Sprintf("run on %s: %s", masterName(v), shell.Interlok("switchover --cancel")))
}

// masterName returns the name of the master that a slave follows, or a phrase if only its id is known.
func masterName(v election.View) string {
	if name := roles.Followed(v).Name; name != "" {
		return name
	}
	return "the master"
}

// lastFailure reads the pending events, and returns the reason of the last failed handover among them, or "".
func lastFailure(events <-chan admin.Event) (why string) {
	for len(events) > 0 {
		if e := <-events; e.Type == election.EventHandoverFails.String() {
			why = e.Detail
		}
	}
	return why
}

// calledOffError returns the error for an order whose handover the election has ended for the given reason. laggard is
// the last slave for whose copy the handover has waited, or "".
func (c *Control) calledOffError(why, laggard string) error {
	e := &admin.Error{Kind: admin.KindRefused, Detail: "nobody took over: " + why}
	if laggard == "" || !strings.HasPrefix(why, laggard+" ") {
		e.Mend = apierror.SeeStatus(c.cfg.Target)
		return e
	}

	backlog := diagnose.Backlog(c.cfg.Slaves(), laggard)
	e.Mend = c.cfg.Target.Sprintf("the service works on here; try again when %s has received %s, "+
		"or accept an outage until then with: %s", laggard, backlog, shell.Interlok("drain --force"))
	e.Remedy = c.forcedDrain("Try again when "+laggard+" has received "+backlog+", or force a drain.",
		"A forced drain stops the service until then.")
	return e
}
