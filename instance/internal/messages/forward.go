package messages

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

// A slave forwards an operator's change to the master; see PROTOCOL.md. Unlike a start, a change is not safe to repeat,
// because a second cancel of a run cuts off its compensations. So the slave repeats only a probe, which changes
// nothing, until a working master answers. Then it sends the change once.

const (
	probeTimeout   = time.Second      // how long a slave waits for the answer to one probe
	forwardTimeout = 10 * time.Second // how long the master may take if the caller has set no deadline
)

// The operations that a slave forwards.
const (
	opProbe       = "probe"
	opRetry       = "retry"
	opCancel      = "cancel"
	opAcknowledge = "acknowledge"
)

// forwardedCall is the body of a call. Its one field distinguishes it from the calls of package runs.
type forwardedCall struct {
	Change *forwardedChange `json:"change"`
}

// forwardedChange is an operation with its arguments. The fields from ID to More are those of [admin.MessageRef].
type forwardedChange struct {
	Op        string `json:"op"`
	From      string `json:"from,omitempty"` // the name of the slave
	TimeoutMs int64  `json:"timeoutMs,omitempty"`

	ID        []byte `json:"id,omitempty"` // An id need not be UTF-8.
	Workflow  string `json:"workflow,omitempty"`
	Once      bool   `json:"once,omitempty"`
	Corrected bool   `json:"corrected,omitempty"`
	Now       bool   `json:"now,omitempty"`
	More      bool   `json:"more,omitempty"`

	Keys []string `json:"keys,omitempty"` // the messages to acknowledge
}

func changeOf(op string, of admin.MessageRef) forwardedChange {
	return forwardedChange{
		Op:        op,
		ID:        []byte(of.ID),
		Workflow:  of.Workflow,
		Once:      of.Once,
		Corrected: of.Corrected,
		Now:       of.Now,
		More:      of.More,
	}
}

func (c *forwardedChange) ref() admin.MessageRef {
	return admin.MessageRef{
		ID:        string(c.ID),
		Workflow:  c.Workflow,
		Once:      c.Once,
		Corrected: c.Corrected,
		Now:       c.Now,
		More:      c.More,
	}
}

// outcome is the result of a change.
type outcome struct {
	// Master names the instance that has answered a slave. It is empty if the change was not forwarded.
	Master  string         `json:"master"`
	Message admin.Message  `json:"message,omitzero"`
	Cleared []string       `json:"cleared,omitempty"`
	Refusal *admin.Problem `json:"refusal,omitempty"`
}

// Forwarder is an [API] whose changes work on any instance.
type Forwarder struct {
	*API
	// Call sends a request to the master, as [cache.Internal.Call] does.
	Call func(ctx context.Context, request []byte) ([]byte, error)
	Log  zerolog.Logger
}

// Retry is like [API.Retry] on the master.
func (f Forwarder) Retry(ctx context.Context, of admin.MessageRef) (admin.Message, error) {
	o, err := f.onMaster(ctx, changeOf(opRetry, of))
	o.Message.ChangedBy = o.Master
	return o.Message, err
}

// Cancel is like [API.Cancel] on the master. On a slave it refuses a run with compensations, unless of.Once is set.
func (f Forwarder) Cancel(ctx context.Context, of admin.MessageRef) (admin.Message, error) {
	o, err := f.onMaster(ctx, changeOf(opCancel, of))
	o.Message.ChangedBy = o.Master
	return o.Message, err
}

// AcknowledgeMessages is like [API.AcknowledgeMessages] on the master. On a slave it also returns the master's name.
func (f Forwarder) AcknowledgeMessages(ctx context.Context, keys []string) (cleared []string, master string, _ error) {
	o, err := f.onMaster(ctx, forwardedChange{Op: opAcknowledge, Keys: keys})
	return o.Cleared, o.Master, err
}

// onMaster waits until this instance or another one works as master, and makes the change there.
func (f Forwarder) onMaster(ctx context.Context, c forwardedChange) (outcome, error) {
	why := "no instance works as master now"
	for !f.cfg.Leads() {
		status := f.cfg.Status()
		if m := status.Master; m != nil && m.ID != status.Instance.ID {
			err := f.probe(ctx)
			if err == nil {
				c.From = status.Instance.Name
				return f.forward(ctx, c, m.Name)
			}
			if errors.Is(err, cachetypes.ErrNoCalls) {
				const hint = "a slave passes it on only in a cluster that has a key; see failover.key.file"
				detail := fmt.Sprintf("master is %s on %s: run it there", m.Name, m.Address)
				return outcome{}, apierror.New(admin.KindNotMaster, detail, hint, cache.ErrNotMaster)
			}
			why = fmt.Sprintf("the master %s cannot be reached (%v)", m.Name, err)
		}

		if !timing.Sleep(ctx, pollInterval) {
			return outcome{}, apierror.New(admin.KindNotMaster, why+", so nothing was changed",
				apierror.SeeStatus(f.cfg.Target), cache.ErrNotMaster)
		}
	}
	return f.apply(ctx, c)
}

// probe returns nil if the master works, and accepts changes.
func (f Forwarder) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	o, err := f.call(ctx, forwardedChange{Op: opProbe})
	if err == nil && o.Refusal != nil {
		return errors.New(o.Refusal.Detail)
	}
	return err
}

// forward sends a change to the master once.
func (f Forwarder) forward(ctx context.Context, c forwardedChange, master string) (outcome, error) {
	// The master gets less time than is left, so that its own error arrives before the deadline.
	if deadline, ok := ctx.Deadline(); ok {
		c.TimeoutMs = max(1, time.Until(deadline).Milliseconds()*9/10)
	}

	o, err := f.call(ctx, c)
	if err != nil {
		return outcome{}, apierror.New(admin.KindTimeout,
			fmt.Sprintf("the master %s has not answered, but may have made the change: %v", master, err),
			f.cfg.Target.Sprintf("look at %s before you repeat it", shell.Interlok("messages show ID")), err)
	}
	if p := o.Refusal; p != nil {
		return outcome{}, &admin.Error{Kind: p.Kind, Detail: p.Detail, Mend: p.Mend, State: p.State}
	}
	return o, nil
}

func (f Forwarder) call(ctx context.Context, c forwardedChange) (o outcome, _ error) {
	request, _ := json.Marshal(forwardedCall{&c}) // Text and numbers can always be encoded.
	answer, err := f.Call(ctx, request)
	if err != nil {
		return o, err
	}

	if err := json.Unmarshal(answer, &o); err != nil {
		return o, fmt.Errorf("read the master's answer: %w", err)
	}
	return o, nil
}

// Serve answers a slave's call. ok is false if the call is no forwarded change.
func (f Forwarder) Serve(ctx context.Context, request []byte) (answer []byte, ok bool) {
	var call forwardedCall
	if json.Unmarshal(request, &call) != nil || call.Change == nil {
		return nil, false
	}

	c := *call.Change
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(time.Duration(c.TimeoutMs)*time.Millisecond, forwardTimeout))
	defer cancel()

	o, err := f.apply(ctx, c)
	o.Master = f.cfg.Instance
	if err != nil {
		o.Refusal = &admin.Problem{Kind: admin.KindOf(err), Detail: err.Error()}
		if e, ok := errors.AsType[*admin.Error](err); ok {
			o.Refusal.Mend = e.Mend
			o.Refusal.State = e.State
		}
	} else if c.Op != opProbe {
		f.Log.Info().Str("change", c.Op).Str("id", truncate(o.Message.Key, maxListedError)).Str("through", c.From).
			Msg("An operator has changed a message")
	}

	answer, _ = json.Marshal(o) // A message has no time that JSON cannot express; see kinds.TimeOf.
	return answer, true
}

// apply makes a change on this instance.
func (f Forwarder) apply(ctx context.Context, c forwardedChange) (o outcome, err error) {
	switch c.Op {
	case opProbe:
		if !f.cfg.Leads() {
			err = apierror.New(admin.KindNotMaster, "it does not work as master now", "")
		}
	case opRetry:
		o.Message, err = f.API.Retry(ctx, c.ref())
	case opCancel:
		o.Message, err = f.cancel(ctx, c.ref(), c.From != "")
	case opAcknowledge:
		o.Cleared, err = f.API.AcknowledgeMessages(ctx, c.Keys)
	default:
		err = apierror.New(admin.KindRefused, fmt.Sprintf("the master does not know the change %.20q", c.Op),
			"upgrade the master")
	}
	return o, err
}
