package instance

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/workload"
)

// feed publishes the events of the election to API subscribers, and counts them for the metrics.
type feed struct {
	name string // name of this instance
	out  *admin.Feed

	mu     sync.Mutex // guards the fields below
	counts *counts
	state  heartbeat.State
	master string // name of the present master, or its id while the name is not known; empty if there is no master
	epoch  uint64
	since  time.Time // when the present role, master or slave, began
	lost   time.Time // when this master found that cache entries of the previous master are lost; zero if no loss is known
}

const subscriberBuffer = 256

func newFeed(name string, since time.Time) *feed {
	f := &feed{name: name, counts: newCounts(), state: heartbeat.StateListening, since: since}
	f.out = admin.NewFeed(f.complete(admin.Event{}), subscriberBuffer)
	return f
}

// observe publishes and counts an event of the election. It does not block.
func (f *feed) observe(e election.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.counts.add(e)
	out := admin.Event{Type: e.Type.String(), Peer: e.Name, Detail: e.Detail}
	switch e.Type {
	case election.EventBarrier, election.EventSeal, election.EventStopWork, election.EventStopped, election.EventLost:
		return // not published, because another event with the new state follows
	case election.EventPosition, election.EventCollision:
		out.Detail = strings.TrimSuffix(fmt.Sprintf("position %d: %s", e.Position, e.Detail), ": ")
	case election.EventLogLost:
		f.lost = time.Now()
	case election.EventOpened, election.EventEpoch:
		f.epoch, f.master = e.Epoch, f.name
	case election.EventMaster:
		f.master, f.epoch, out.Peer = e.Name, e.Epoch, ""
		if e.Name == "" && !e.Peer.IsZero() { // known only through other instances, which send the id but no name
			f.master = e.Peer.String()
		}
	case election.EventPeerJoined:
		if e.Peer.String() == f.master {
			f.master = e.Name
			f.out.Publish(f.complete(out))
			out = admin.Event{Type: admin.EventMaster}
		}
	case election.EventState:
		was := f.state
		if f.state = e.State; !roles.IsMaster(e.State) {
			f.lost = time.Time{}
		}
		if roles.IsMaster(was) == roles.IsMaster(e.State) {
			break
		}
		f.since = time.Now()
		if roles.IsMaster(was) {
			f.master = ""
			f.out.Publish(f.complete(admin.Event{Type: admin.EventDemoted, Detail: e.Detail}))
		}
	}
	f.out.Publish(f.complete(out))
}

// publish publishes an event that does not come from the election, such as the start of the workload.
func (f *feed) publish(kind, peer, detail string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.out.Publish(f.complete(admin.Event{Type: kind, Peer: peer, Detail: detail}))
}

// complete fills in the event's time and the current state of this instance.
func (f *feed) complete(e admin.Event) admin.Event {
	e.Time = admin.Time{Time: time.Now()}
	e.Instance = f.name
	e.Role, e.State = roles.Name(f.state), roles.StateWord(f.state, false, false)
	e.Epoch, e.Master = f.epoch, f.master
	return e
}

// present returns this instance's state, and the time when it last became or stopped being master.
func (f *feed) present() (state heartbeat.State, since time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state, f.since
}

// loss returns a sentence about lost entries of the cache, or "" if none are known to be lost.
func (f *feed) loss() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lost.IsZero() {
		return ""
	}
	return "entries were lost with the last master, at " + f.lost.Local().Format(time.DateTime) + ": more may have been in flight"
}

// counts holds the metrics that count election events, by type and by cause.
type counts struct {
	promoted map[election.Cause]uint64
	demoted  map[election.Cause]uint64
	events   map[string]uint64

	claim    election.Cause     // why this instance last tried to become master
	working  bool               // whether this instance is master; false as soon as the end of its term has been counted
	followed bool               // whether any instance was master since the start of this one
	last     heartbeat.Sighting // id and epoch of the last master other than this instance
}

// These values of the metrics label "cause" supplement election.ClaimCauses and election.EndCauses.
const (
	byAnother = "another" // another instance became master, for a reason that only that instance knows
	byOther   = "other"
	byStart   = "start" // this instance became master, and there had been none before
)

func newCounts() *counts {
	return &counts{promoted: map[election.Cause]uint64{}, demoted: map[election.Cause]uint64{}, events: map[string]uint64{}}
}

// add counts one event of the election.
func (c *counts) add(e election.Event) {
	c.events[e.Type.String()]++
	switch e.Type {
	case election.EventState, election.EventPromoting: // protocol 3.3 has EventPromoting in place of a claim
		if e.Type == election.EventPromoting || e.State == heartbeat.StateClaiming {
			c.claim = e.Cause
		}
		if c.claim == election.CauseSilence && !c.followed {
			c.claim = byStart
		}
	case election.EventOpened:
		c.promoted[cmp.Or(c.claim, byOther)]++
		c.claim, c.working, c.followed, c.last = "", true, true, heartbeat.Sighting{}
	case election.EventStopWork, election.EventLost:
		if c.working {
			c.working = false
			c.demoted[cmp.Or(e.Cause, byOther)]++
		}
	case election.EventMaster:
		master := heartbeat.Sighting{Instance: e.Peer, Epoch: e.Epoch}
		if e.Peer.IsZero() || master == c.last {
			break
		}
		if c.followed { // do not count the first master that this instance sees, because it was master before this instance started
			c.promoted[byAnother]++
		}
		c.followed, c.last = true, master
	}
}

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
		t.n.o.Log.Warn().Err(err).Str("role", now.role).Msg("The notification failed: failover.notify.command did not succeed")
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
