package ledger

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// The limits of one message.
const (
	MaxID      = call.MaxID        // bytes of its id
	MaxName    = record.MaxName    // bytes of the name of a workflow, an effect or a step, and of an effect's id
	MaxEffects = record.MaxEffects // number of its effects
	MaxResults = 64 << 10          // bytes of all its results together
	MaxError   = call.MaxError     // bytes of an error's text that are stored
)

// Caller is how a program sends its calls to the ledger: a [Session] in the same process, or a [Remote]. The methods
// take no context, because the program has to learn the outcome of each call. The wait for a commit has its own
// timeout.
//
// It is no interface, because each call would then escape to the heap.
type Caller struct {
	// Exactly one of these is set.
	Session *Session
	Remote  *Remote
}

// Call waits for the answer. An error means that the cluster cannot serve the call now.
func (to Caller) Call(c call.Call) (Answer, error) {
	if to.Session != nil {
		return to.Session.Call(c)
	}
	return to.Remote.Call(c)
}

// Post is for the calls whose answers nobody needs. After the end of an effect or a producer, it returns only when the
// death of the program can no longer lose the call.
func (to Caller) Post(c call.Call) {
	if to.Session != nil {
		to.Session.Post(c)
	} else {
		to.Remote.Post(c)
	}
}

// Workflow is what an adapter needs of a *profiler.Step beyond its public methods. Step.ForAdapter returns it.
type Workflow interface {
	// Prepare checks that the step can deliver messages, and in warm standby waits for mastership. It returns the name
	// of the cluster.
	Prepare(ctx context.Context) (cluster string, _ error)
	// Keyless returns a context in which effects run without a record, for a request that has no id. The caller has to
	// call end after its handler.
	Keyless(ctx context.Context) (_ context.Context, end func())
	// Dial returns the connection to the ledger.
	Dial(ctx context.Context) (Caller, error)
	// Notify sends a notice for the status. Like Dial, it waits for mastership in warm standby.
	Notify(ctx context.Context, n call.Notice) error
}

// Pending is an answer that needs a commit.
type Pending struct {
	Tag    uint64 // for the caller of Commit
	Answer Answer
	Err    error // why the answer is not valid after all
	// Withdrawn is the end of a message or a producer whose start has failed with Err. It is nil otherwise.
	Withdrawn call.Call
	// Begun is the start of a delivery that has waited for the end of a pause, and may run now. It is nil otherwise.
	Begun call.Call
}

// Server is a [Session] as the API uses it. Apply and Commit are separate, because the goroutine that reads the calls
// must not wait for a commit.
type Server interface {
	Apply(c call.Call) (Answer, error)
	BeginCommit(all []Pending, then func(isFinal bool))
	Commit(all []Pending)
	Close()
}

// Keeper is implemented by a profiler plugin that has a Ledger, or by the store of such a plugin.
type Keeper interface{ Ledger() *Ledger }

// Apart is a context that makes the profiler track a workflow separately from any other message with the same id. The
// instance uses it when it reports the deliveries of a supervised command to its own profiler, so that they are tracked
// like those of a program that embeds the instance.
var Apart = context.WithValue(context.Background(), apartKey{}, true)

type apartKey struct{}

// HandoverKey is a key in the context of an embedded program's work. Its value is the error with which that context is
// cancelled at the beginning of a planned stop.
type HandoverKey struct{}
