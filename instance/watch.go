package instance

import (
	"context"
	"maps"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
)

// watchElection passes the election's state to the callback, at once and then periodically, until ctx ends.
func (n *Node) watchElection(ctx context.Context, every time.Duration, look func(election.View)) error {
	async.Poll(ctx, every, func() bool {
		v, err := n.manager.View()
		if err == nil {
			look(v)
		}
		return err != nil
	})
	return nil
}

// slowInterval returns the interval of the periodic tasks that are not urgent.
func (n *Node) slowInterval() time.Duration { return max(time.Second, n.s.Every()) }

// watchProblems periodically checks for problems and logs when one begins or ends, until ctx ends. It stores
// the problems that have lasted for a while in n.lasting, and changes nothing else.
func (n *Node) watchProblems(ctx context.Context) error {
	ages, logged := diagnose.Ages{}, map[admin.Finding]string{}
	return n.watchElection(ctx, n.slowInterval(), func(v election.View) {
		f := n.facts(v)
		f.Survey = n.survey(f.Cache)
		lasting := ages.Lasting(f)
		n.lasting.Store(&lasting)
		f.Lasting = lasting
		n.logProblems(f.Problems(), logged)
	})
}

// logProblems logs the problems that have begun or ended since its last call. Between calls, it keeps the
// texts of the ongoing problems in the given map.
func (n *Node) logProblems(present []admin.Finding, logged map[admin.Finding]string) {
	ended := maps.Clone(logged)
	for _, p := range present {
		key := diagnose.KeyOf(p)
		delete(ended, key)
		if logged[key] == "" {
			logged[key] = p.Text
			n.o.Log.Warn().Str("problem", p.Code).Msg(p.Text)
		}
	}
	for key, text := range ended {
		delete(logged, key)
		n.o.Log.Info().Str("problem", key.Code).Msg("No longer: " + text)
	}
}

// upkeep runs the periodic tasks of the parts, until ctx ends.
func (n *Node) upkeep(ctx context.Context) error {
	var preferred time.Time // when the preferred machine became ready to be master; see failBack
	return n.watchElection(ctx, n.slowInterval(), func(v election.View) {
		n.cache.SetAbout(diagnose.About(n.o.Version, n.admin.URL()))
		if roles.IsMaster(v.State) {
			n.cacheEpochs.observe(cache.Event{Type: cache.EventDeposed})
		}
		preferred = n.failBack(v, preferred)
		if w, ok := n.work.(*command); ok {
			w.look(v.Why)
		}
	})
}
