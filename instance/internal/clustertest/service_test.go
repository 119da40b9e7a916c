package clustertest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// service has the workflows of one process. The input of each run is the number of its order.
type service struct {
	messages *profiler.Step
	// A checkout charges, waits for the signal paid, packs in a child, and ships. A cancel makes it refund.
	checkout, packing *flow.Workflow[int, int]
	// A posting has two steps, and the postings with one order key take turns.
	posting *flow.Workflow[int, int]
}

const paid = flow.Signal[int]("paid")

// receipt is the result of an effect. Its size makes a split span several batches of diverged entries, and the ring.
type receipt struct {
	Call    int
	Padding string
}

var (
	padding = strings.Repeat("x", 3000)

	errUnreachable = errors.New("the receiver cannot be reached")
	errBusy        = errors.New("the receiver is busy")
	errOutOfStock  = errors.New("the item is out of stock")
)

// attempt is one call of a handler or of a workflow's function.
type attempt struct {
	*process
	order *order
	// isBlind says that the attempt has begun before its master knew of the other machine's work.
	isBlind bool
}

func (p *process) beginAttempt(number int) attempt {
	p.mu.Lock()
	defer p.mu.Unlock()
	return attempt{process: p, order: p.orders[number], isBlind: p.machine.isBlind}
}

func (p *process) define(hooks *profiler.Profiler) []flow.Definition {
	laneOf := func(number int) string { return p.beginAttempt(number).order.lane.name }
	p.messages = hooks.Workflow("messages")
	p.checkout = flow.Define("checkout", p.runCheckout, flow.ReturnCancelled(), flow.Concurrency(1000))
	p.packing = flow.Define("packing", p.runPacking)
	p.posting = flow.Define("posting", p.runPosting, flow.OrderBy(laneOf))
	return []flow.Definition{p.checkout, p.packing, p.posting}
}

func (a attempt) effect(ctx context.Context, name string, after ...receipt) (receipt, error) {
	r, err := profiler.Effect(ctx, name, "", func(context.Context, string) (receipt, error) {
		r, err := a.receive(name, after)
		if errors.Is(err, errOutOfStock) {
			err = profiler.Permanent(err)
		}
		return r, err
	})

	if err != nil { // Its start may be stored, even if the effect was not called.
		a.locked(func() { a.noteTry(name) })
	}
	return r, err
}

// noteTry notes that this process has tried an effect. The caller holds the mutex.
func (a attempt) noteTry(effect string) {
	if a.order.triedOn[effect] == nil {
		a.order.triedOn[effect] = map[*process]bool{}
	}
	a.order.triedOn[effect][a.process] = true
}

func (a attempt) handleMessage(ctx context.Context) error {
	charge, err := a.effect(ctx, "charge")
	if err != nil {
		return err
	}

	shipment, err := a.effect(ctx, "ship", charge)
	if profiler.IsPermanent(err) {
		refund := func(context.Context, string) error {
			_, err := a.receive("refund", nil)
			return err
		}
		if err := profiler.Undo(ctx, "refund", "", refund); err != nil {
			a.locked(func() { a.noteTry("refund") })
			return err
		}
	}
	if err == nil {
		_, err = a.effect(ctx, "mail", shipment)
	}
	return err
}

func (a attempt) step(ctx context.Context, name string, after ...receipt) (receipt, error) {
	options := []flow.StepOption{flow.Attempts(1000), flow.Backoff(100 * time.Millisecond)}
	if name == "refund" {
		options = append(options, flow.Compensation())
	}
	return flow.Step(ctx, name, func(context.Context) (receipt, error) { return a.receive(name, after) }, options...)
}

func (p *process) runCheckout(ctx context.Context, number int) (int, error) {
	a := p.beginAttempt(number)
	charge, err := a.step(ctx, "charge")
	if err == nil {
		_, err = paid.Receive(ctx, flow.Forever)
	}
	if err == nil {
		_, err = a.step(ctx, "book", charge)
	}
	if err == nil {
		_, err = p.packing.Call(ctx, number)
	}
	if err == nil {
		_, err = a.step(ctx, "ship")
	}

	if errors.Is(err, flow.ErrCancelled) {
		if _, err := a.step(ctx, "refund"); err != nil {
			return 0, err
		}
	}
	return number, err
}

func (p *process) runPacking(ctx context.Context, number int) (int, error) {
	a := p.beginAttempt(number)
	box, err := a.step(ctx, "pack")
	if err == nil {
		_, err = a.step(ctx, "label", box)
	}
	return number, err
}

func (p *process) runPosting(ctx context.Context, number int) (int, error) {
	a := p.beginAttempt(number)
	draft, err := a.step(ctx, "draft")
	if err == nil {
		_, err = a.step(ctx, "post", draft)
	}
	return number, err
}

// call is an effect that has happened at the receiver.
type call struct {
	effect  string
	machine *machine
	at      time.Duration
	// isCommitted says that a master has gone on with the result of this call.
	isCommitted bool
}

// receive is the receiver of all effects. The receipts are the results on which the caller relies.
func (a attempt) receive(effect string, after []receipt) (receipt, error) {
	r, err := a.noteCall(effect, after)
	time.Sleep(10 * time.Millisecond)
	a.awaitThaw()
	return r, err
}

func (a attempt) noteCall(effect string, after []receipt) (receipt, error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	o := a.order
	a.noteTry(effect)
	if a.machine.process != a.process || a.machine.isUnplugged {
		return receipt{}, errUnreachable
	}
	for _, r := range after {
		o.calls[r.Call].isCommitted = true
	}
	if a.isBlind || a.machine.isBlind {
		a.noteWork(o, a.machine)
	}

	// An order that has to wait for its shipment is half done for a while.
	if effect == "ship" && a.now() < o.shipsAt {
		return receipt{}, errBusy
	}
	if effect == "ship" && o.isOutOfStock {
		return receipt{}, errOutOfStock
	}

	// The former master may have stored another result, and cannot always know that nobody has relied on it.
	ranElsewhere := func(c *call) bool { return c.effect == effect && c.machine != a.machine }
	if a.quorum == 0 && slices.ContainsFunc(o.calls, ranElsewhere) {
		a.gap.hasContest = true
	}

	a.tellLocked(o, "%s: %s of %s", a.machine.name, effect, o.id)
	a.count["effects"]++
	o.calls = append(o.calls, &call{effect: effect, machine: a.machine, at: a.now()})
	return receipt{Call: len(o.calls) - 1, Padding: padding}, nil
}
