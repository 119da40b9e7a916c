package instance

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/profile"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/apierror"
)

// profileFlushTimeout is how long a request for the profile waits for the latest events. A slow plugin can delay them.
const profileFlushTimeout = 200 * time.Millisecond

// Profile implements `interlok-ha profile`. Only the master counts the steps, so a slave requests the profile from it.
func (a api) Profile(ctx context.Context, _ time.Time) (admin.Profile, error) {
	switch st := a.Status(); {
	case st.Master == nil:
		return admin.Profile{}, apierror.New(admin.KindRefused,
			"there is no master, and only a master has a profile", apierror.SeeStatus(a.target))
	case st.Master.ID != st.Instance.ID:
		return profile.OfMaster(*st.Master, a.askPeers(ctx), a.target)
	}

	ctx, cancel := context.WithTimeout(ctx, profileFlushTimeout)
	defer cancel()
	_ = a.profiler.Flush(ctx) // after an error the figures are only a little older
	return a.counter.Profile(), nil
}

// newCounter returns the plugin that counts for the profile.
func (n *Node) newCounter() *profile.Counter {
	return profile.NewCounter(profile.Config{
		Instance:   n.settings.Name,
		Running:    func(id string) bool { return n.profiler.Running(id) },
		Delivering: n.mirror.Runs,
		Dropped:    func() uint64 { return n.profiler.Stats().Dropped },
	})
}
