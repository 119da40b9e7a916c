package instance

import (
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/work"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// Master is passed to the work function when this instance becomes master. Its methods may be called from any
// goroutine, also after mastership has ended.
type Master struct {
	node     *Node
	term     *work.Term
	inFlight []mirror.Message
}

// Token returns the fencing token, a string that sorts after the tokens of all earlier masters. Send it with
// each write, and have the database refuse a token smaller than one it has seen. Then a former master can no
// longer write. The token can grow while this instance is master, so call Token before each write.
//
// The token is empty if the cluster uses protocol 3.3 of the Java instances, which has no epochs.
func (m *Master) Token() string { return m.node.protocol.Token(m.Epoch()) }

// Epoch returns the number of the present term as master, which is a part of Token. Each new term has a
// greater epoch.
func (m *Master) Epoch() uint64 { return m.term.Epoch() }

// Open reports whether this instance is master and may work right now. The answer can change at any time.
func (m *Master) Open() bool { return m.node.manager.Guard().Open() }

// Context returns a context for finishing work that has already started. Unlike the context that is passed to
// the work function, it stays valid during a planned handover. It ends when the handover times out,
// mastership is lost, or the work function returns.
func (m *Master) Context() context.Context { return m.term.Context() }

// InFlight returns the messages that an earlier master, or an earlier call of the work function, left
// unfinished. The oldest comes first. Finishing a message does not remove it from the list, so use
// [Master.Seen] to check whether it is done by now.
//
// The list can grow after a network split: when the other side's master rejoins the cluster, its unfinished
// messages are appended.
//
// For the messages of [profiler.Step.Deliver], use [profiler.Step.Resume].
func (m *Master) InFlight() []mirror.Message {
	known := map[string]bool{}
	for _, msg := range m.inFlight {
		known[msg.ID] = true
	}
	came := slices.DeleteFunc(m.node.abandonedMessages(), func(msg mirror.Message) bool { return known[msg.ID] })
	return slices.Concat(m.inFlight, came)
}

// Seen reports whether this instance or an earlier master has finished the message with this id successfully. It can
// return false for an old message that the cache no longer has.
func (m *Master) Seen(id string) bool { return m.node.mirror.Seen(id) }

// Settle closes a message from InFlight without processing it again. Pass mirror.Done if the message turns
// out to be done already, or mirror.Failed to give it up.
func (m *Master) Settle(id string, s mirror.State) error { return m.node.mirror.Settle(id, s) }

// Cache returns the replicated cache with that name. The name must be declared in the settings, or be empty
// for the default cache, "FAILOVER_CACHE". The next master finds the entries that the work function writes
// there. Once mastership has ended, a write fails with cache.ErrNotMaster.
func (m *Master) Cache(name string) (*cache.Named, error) { return m.node.Cache(name) }

// Linger is called by package ha, and programs do not need it. It lets the present call of the work function take as
// long as it needs in a planned handover. When failover.workload.stop.timeout is over, [Master.Context] still ends, but
// the handover goes on waiting for the function. The time limit after a loss of mastership still applies.
func (m *Master) Linger() { m.term.Linger() }

// Stopping is called by package ha, and programs do not need it. It declares that the work function accepts no more
// work, and is about to return. From then on the status reports that the service does not work.
func (m *Master) Stopping() { m.term.Stopping() }

// Profiler returns the running profiler, which is the same in every term. Create a workflow with it, and pass each
// message to [profiler.Step.Deliver].
func (m *Master) Profiler() *profiler.Profiler { return m.node.profiler }

// Profiler returns the profiler of [Master.Profiler], also before this instance is master.
func (n *Node) Profiler() *profiler.Profiler {
	n.ledger.ShareWithSlaves()
	return n.profiler
}

// ID returns the id that this instance has in the status. Each start has a new one.
func (n *Node) ID() string { return n.id.String() }

// CaughtUp is called by package ha, and programs do not need it. It reports whether this instance is master, or has
// received all entries that its master had when it connected.
func (n *Node) CaughtUp() bool { return n.cache.CaughtUp() }

// Greeting is called by package ha, and programs do not need it. It returns the Config.Greeting of the master with this
// id, which [Node.Status] has. It is empty until this instance has connected to that master's cache.
func (n *Node) Greeting(id string) string {
	var master cache.InstanceID
	raw, _ := hex.DecodeString(id) // an invalid id matches no instance
	copy(master[:], raw)
	return n.cache.Greeting(master)
}

// SlaveGreetings is called by package ha, and programs do not need it. It returns the Config.Greeting of each slave
// that is connected to this master and has sent one.
func (n *Node) SlaveGreetings() []string { return n.cache.SlaveGreetings() }

// abortWait limits how long an abort waits for its error message to be written.
const abortWait = time.Second

// abort ends the process, because Config.Work has not returned in time, and nothing else can stop a
// goroutine. Outside of cmd no other function calls os.Exit.
func (n *Node) abort(why string) {
	if n.cfg.Abort == nil { // set the timer first, because writing to the log may block
		time.AfterFunc(abortWait, func() { os.Exit(exitWorkRemains) })
	}

	n.cfg.Log.Error().Str("why", why).Msg("Aborting")
	if n.cfg.Abort != nil {
		n.cfg.Abort(why)
		return
	}

	fmt.Fprintln(os.Stderr, "interlok-ha: "+why)
	os.Exit(exitWorkRemains)
}
