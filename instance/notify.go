package instance

import (
	"context"
	"slices"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/workload"
)

// notice holds the arguments for failover.notify.command: the new role and, on a master, the fencing token.
type notice struct{ role, token string }

// notifier runs failover.notify.command when the role of this instance changes. If the role changes several
// times while the command runs, the next run reports only the newest role.
type notifier struct {
	n    *Node
	last notice      // last notice that observe has sent; only the election's goroutine uses it
	next chan notice // next notice to report; has a buffer for one
}

// observe queues a notification when this instance's role or token changes. It runs on the election's
// goroutine.
func (t *notifier) observe(e election.Event) {
	var now notice
	switch {
	case e.Type == election.EventEpoch, e.Type == election.EventState && e.State == heartbeat.StateMaster:
		now = notice{"master", t.n.token(e.Epoch)}
	case e.Type == election.EventState && (e.State == heartbeat.StateSlave || e.State == heartbeat.StateFault):
		now.role = e.State.String()
	default:
		return
	}
	if now == t.last { // no change, for example because a slave has tried in vain to become master
		return
	}
	t.last = now
	select {
	case <-t.next:
	default:
	}
	t.next <- now
}

// Run runs failover.notify.command for each notice until ctx ends, and then once more with the role
// "stopped".
func (t *notifier) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		select {
		case now := <-t.next:
			t.run(now, t.n.o.Now)
		case <-ctx.Done():
		}
	}
	t.run(notice{role: "stopped"}, nil)
	return nil
}

// run executes failover.notify.command once. It kills the command if the abort channel is closed.
func (t *notifier) run(now notice, abort <-chan struct{}) {
	command := t.n.notification(now)
	if len(command) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), workload.NotifyTimeout)
	defer cancel()
	go func() {
		select {
		case <-abort:
			cancel()
		case <-ctx.Done():
		}
	}()
	if err := workload.Notify(ctx, workload.NotifyTimeout, command, t.n.environ()); err != nil {
		t.n.o.Log.Warn().Err(
			err).Str("role", now.role).Msg("The notification failed: failover.notify.command did not succeed")
	}
}

// environ returns the environment for configured commands, such as the health check. It adds the path of this
// instance's API socket, so that these commands can call interlok-ha without options.
func (n *Node) environ() []string {
	return append(slices.Clone(n.o.Environ), "INTERLOK_HA_SOCKET="+n.o.SocketPath)
}

// notification returns the command line that reports a change of role: failover.notify.command and its
// arguments. It returns nil if no such command is configured.
func (n *Node) notification(now notice) []string {
	if len(n.s.Notify) == 0 {
		return nil
	}
	return append(slices.Clone(n.s.Notify), now.role, n.s.Cluster, n.s.Name, now.token)
}
