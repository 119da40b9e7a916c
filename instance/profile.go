package instance

import (
	"context"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/profile"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

// profileExchangeTimeout is how long a report of the profile, and an instance that exits, wait for the peers.
const profileExchangeTimeout = time.Second

// openProfile loads this instance's copy of the profile.
func (n *Node) openProfile() error {
	n.profile = profile.Open(profile.Config{
		Dir:   filepath.Join(n.settings.StateDir, "profile"),
		Peers: n.cache,
		Running: func(visit meter.Visitor) {
			n.ledger.VisitRunning(visit)
			n.runs.VisitRunning(visit)
		},
		Log: n.cfg.Log,
	})
	return nil
}

// informProfile notifies the profile when gossip has found or lost a peer. It ignores other events.
func (n *Node) informProfile(e cache.Event) {
	switch e.Type {
	case cache.EventMember:
		n.profile.NotePeer(e.Peer, e.Addr)
	case cache.EventMemberGone:
		n.profile.NotePeerGone(e.Peer)
	default:
	}
}

// passProfileOn gives the peers the last figures of an instance that exits. Its handover is over by then.
func (n *Node) passProfileOn() {
	select {
	case <-n.cfg.Now: // An immediate shutdown notifies nobody.
		return
	default:
	}

	ctx, cancel := context.WithTimeout(context.Background(), profileExchangeTimeout)
	defer cancel()
	n.profile.PassOn(ctx)
}

// Profile implements `interlok-ha profile`.
func (a api) Profile(ctx context.Context, since time.Time) (admin.Profile, error) {
	ctx, cancel := context.WithTimeout(ctx, profileExchangeTimeout)
	defer cancel()

	// The terms are requested while the profile is.
	terms := sync.OnceValue(func() []admin.Term { return a.history.CombinedTerms(ctx) })
	go terms()

	report := a.profile.Report(ctx, since, func() time.Time {
		if all := terms(); len(all) > 0 {
			return all[0].From.Time
		}
		return time.Now()
	})
	isEarlier := func(t admin.Term) bool { return t.To != nil && t.To.Before(report.Since.Time) }
	report.Terms = append([]admin.Term{}, slices.DeleteFunc(terms(), isEarlier)...)
	if name := a.localFacts(a.view()).MasterName(); name != "" {
		report.Instance = name
	}
	return report, nil
}
