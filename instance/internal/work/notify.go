package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// lastNoticeGrace is how long an immediate shutdown waits for the notification "stopped". That is enough for a script
// whose receiver answers.
const lastNoticeGrace = time.Second

// notice holds the arguments for failover.notify.command: the new role and, on a master, the fencing token.
type notice struct{ role, token string }

// NotifierConfig holds what a Notifier needs from its instance.
type NotifierConfig struct {
	Settings *config.Settings
	Environ  []string
	Term     func(epoch uint64) workload.Reign // see [Config.Term]
	Token    func(epoch uint64) string
	Now      <-chan struct{} // closed for an immediate shutdown
	Log      zerolog.Logger
}

// NewNotifier returns a Notifier that has nothing to report yet.
func NewNotifier(cfg NotifierConfig) *Notifier {
	return &Notifier{cfg: cfg, next: make(chan notice, 1)}
}

// Notifier runs failover.notify.command when the role of this instance changes. If the role changes several
// times while the command runs, the next run reports only the newest role.
type Notifier struct {
	cfg  NotifierConfig
	last notice      // last notice that Observe has sent; only the election's goroutine uses it
	next chan notice // next notice to report; has a buffer for one

	epoch   atomic.Uint64          // epoch of this instance's last term; 0 if it has had none
	failure atomic.Pointer[string] // see Failure; nil if there is none
}

// Observe queues a notification when this instance's role or token changes. It runs on the election's
// goroutine.
func (t *Notifier) Observe(e election.Event) {
	var change notice
	switch {
	case e.Type == election.EventEpoch, e.Type == election.EventState && e.State == heartbeat.StateMaster:
		change = notice{"master", t.cfg.Token(e.Epoch)}
		t.epoch.Store(e.Epoch)
	case e.Type == election.EventState && (e.State == heartbeat.StateSlave || e.State == heartbeat.StateFault):
		change.role = e.State.String()
	default:
		return
	}

	if change == t.last { // The role may be unchanged, for example because a slave has tried in vain to become master.
		return
	}
	t.last = change

	// Replace a notice that has not been reported yet.
	select {
	case <-t.next:
	default:
	}
	t.next <- change
}

// Run runs failover.notify.command for each notice until ctx ends, and then once more with the role
// "stopped".
func (t *Notifier) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		select {
		case change := <-t.next:
			t.run(change, 0)
		case <-ctx.Done():
		}
	}
	t.run(notice{role: "stopped"}, lastNoticeGrace)
	return nil
}

// run executes failover.notify.command once. At an immediate shutdown, it kills the command after the grace period.
func (t *Notifier) run(change notice, grace time.Duration) {
	command := notifyCommand(t.cfg.Settings, change)
	if len(command) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), workload.NotifyTimeout)
	defer cancel()
	go func() {
		select {
		case <-t.cfg.Now:
			time.AfterFunc(grace, cancel)
		case <-ctx.Done():
		}
	}()

	environ := t.cfg.Term(t.epoch.Load()).NotifyEnviron(t.cfg.Environ)
	err := workload.Notify(ctx, workload.NotifyTimeout, command, environ)
	if err == nil {
		t.failure.Store(nil)
		return
	}

	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("it did not end within %v: %w", workload.NotifyTimeout, err)
	}
	if list := Restrictions(); list != "" {
		err = fmt.Errorf("%w; it runs under the restrictions of this instance's unit or container: %s", err, list)
	}
	t.failure.Store(new(fmt.Sprintf("failover.notify.command failed for the role %s at %s: %v",
		change.role, time.Now().Format(time.RFC3339), err)))
	t.cfg.Log.Warn().Err(err).Str("role", change.role).
		Msg("The notification failed: failover.notify.command did not succeed")
}

// Failure returns a sentence about the last notification if that has failed, and otherwise "". A notification is
// never repeated, because a script that fails may have had its effect all the same, such as sending a mail.
func (t *Notifier) Failure() string { return *cmp.Or(t.failure.Load(), new("")) }

// Acknowledge clears the result of Failure.
func (t *Notifier) Acknowledge() { t.failure.Store(nil) }

// notifyCommand returns the command line that reports a change of role: failover.notify.command and its
// arguments. It returns nil if no such command is configured.
func notifyCommand(s *config.Settings, change notice) []string {
	if len(s.Notify) == 0 {
		return nil
	}
	return append(slices.Clone(s.Notify), change.role, s.Cluster, s.Name, change.token)
}
