package work

import (
	"context"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// fenceTarget is an earlier master for whose fence this master waits.
type fenceTarget struct {
	admin.Term
	ctx context.Context // ends when that master is fenced or is back as a slave, or when the wait is abandoned
	end func()
}

// fenceAll fences the masters of the given terms, one after the other. It skips those that the operator confirms.
func (f *Fence) fenceAll(ctx context.Context, terms []admin.Term) {
	var all []fenceTarget
	for _, t := range terms {
		a := fenceTarget{Term: t}
		a.ctx, a.end = context.WithCancel(ctx)
		all = append(all, a)
	}

	f.mu.Lock()
	if ctx.Err() == nil { // Otherwise f.awaited may already belong to a later term.
		f.awaited = all
	}
	f.mu.Unlock()

	for _, a := range all {
		f.run(ctx, a)
		a.end()
	}
}

// Confirm accepts the operator's confirmation that the machine of an earlier master is off, in place of a fence. It
// counts only for the present wait, so an old confirmation cannot let a later master skip its fence.
func (f *Fence) Confirm(name string) error {
	v, err := f.cfg.View()
	if err != nil {
		return apierror.Unavailable(err)
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	var named []fenceTarget
	var others []string
	for _, a := range f.awaited {
		if a.ctx.Err() != nil {
			continue
		}
		if a.Instance == name {
			named = append(named, a)
		} else {
			others = append(others, a.Instance)
		}
	}

	isAlive := func(a fenceTarget) bool {
		return slices.ContainsFunc(v.Peers, func(p election.PeerView) bool {
			return p.ID.String() == a.ID && p.Age < f.cfg.Settings.Down()
		})
	}

	if slices.ContainsFunc(named, isAlive) {
		return apierror.New(admin.KindRefused, name+" is not off: its heartbeats arrive, and its work has not ended",
			f.cfg.Target.Sprintf("switch it off, or see what `%s` says there", shell.Interlok("status")))
	}

	if len(named) > 0 {
		for _, a := range named {
			a.end()
		}
		return nil
	}

	// Nothing waits for this name, so explain why.
	switch master := roles.Followed(v).Name; {
	case len(others) > 0:
		return apierror.New(admin.KindRefused, "this master waits for no fence command against "+name,
			"it waits for the one against "+strings.Join(others, ", "))
	case master == name && !roles.IsMaster(v.State):
		return apierror.New(admin.KindRefused, name+" is still master, so no fence command runs against it",
			f.cfg.Target.Sprintf("see what `%s` says there", shell.Interlok("status")))
	case master != "" && !roles.IsMaster(v.State):
		return apierror.New(admin.KindRefused, "only the master waits for a fence command", "confirm it on "+master)
	default:
		return apierror.New(admin.KindRefused, "this instance waits for no fence command",
			"confirm it on the next master, once its status has the problem fence")
	}
}
