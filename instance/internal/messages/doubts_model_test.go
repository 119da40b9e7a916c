package messages

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// lossyOrder is an order of the deliveries' model whose receivers lose their answers, and whose caller leaves. It has
// a workflow of its own, so each finding about a workflow is about it alone.
type lossyOrder struct {
	m    *master
	id   string
	dice *rand.Rand

	// unanswered has the effects in whose last try the receiver has acted, although the handler has got no answer.
	unanswered map[string]bool
	// succeeded says that a delivery has returned nil, and refunded that the undo which covers the charge has.
	succeeded, refunded bool
}

// TestStatusCoversEveryLostAnswer judges by what the receivers have done, and not by the records.
func TestStatusCoversEveryLostAnswer(t *testing.T) {
	t.Parallel()
	m := newMaster(t)
	var orders []*lossyOrder
	for seed := range *histories {
		dice := rand.New(rand.NewPCG(seed, 1))
		o := &lossyOrder{m: m, id: fmt.Sprint(seed), dice: dice, unanswered: map[string]bool{}}
		o.play()
		orders = append(orders, o)
	}

	// The second round gives up all leftovers.
	for i, room := range []int{1e6, 0, 0} {
		if i != 1 { // the master that has given them up must know them without a search
			m.takeOver(uint64(i) + 2)
		}
		m.FindLooseEnds(t.Context())
		named := m.reportedAfter(90*time.Second, room)
		counted := m.countedInDoubt(named)

		needed := 0
		for _, o := range orders {
			if !o.needsOperator() {
				continue
			}
			needed++
			if !counted[o.id] && !strings.Contains(named[o.id], "ask the system") {
				t.Errorf("round %d: the receivers of order %s have done %v, and the status says %q",
					i, o.id, o.unanswered, named[o.id])
			}
		}
		if needed == 0 || len(counted) == 0 {
			t.Errorf("round %d: %d orders need an operator, and %d are in doubt, want some", i, needed, len(counted))
		}
	}

	m.Acknowledge()
	m.reportedAfter(90*time.Second, 0)
	if got := m.DoubtFindings().Advice; got != nil {
		t.Errorf("after acknowledge the advice is %v, want none", got)
	}
}

// countedInDoubt returns the messages in doubt that no other finding names, and checks their number in the advice.
func (m *master) countedInDoubt(named map[string]string) map[string]bool {
	counted := map[string]bool{}
	for _, d := range m.List(m.t.Context(), admin.MessageQuery{State: delivery.StateInDoubt, Limit: 1e6}).Messages {
		if named[d.ID] == "" || named[d.ID] == "is not taken up:" {
			counted[d.ID] = true
		}
	}

	want := "(1 of " + strconv.Itoa(len(counted)) + " such messages)"
	hasCount := func(f admin.Finding) bool { return f.Code == admin.AdviceInDoubt && strings.Contains(f.Text, want) }
	if !slices.ContainsFunc(m.DoubtFindings().Advice, hasCount) {
		m.t.Errorf("the advice is %v, want %q in it", m.DoubtFindings().Advice, want)
	}
	return counted
}

func (o *lossyOrder) needsOperator() bool {
	for effect := range o.unanswered {
		isCovered := effect == "charge" && o.refunded
		if !o.succeeded && !isCovered {
			return true
		}
	}
	return false
}

// play delivers the order until its caller leaves. An operator cancels and retries it meanwhile.
func (o *lossyOrder) play() {
	for range 1 + o.dice.IntN(3) {
		request := delivery.WithExchange(o.m.t.Context(), &delivery.Exchange{Fingerprint: "f"})
		if o.m.profiler.Workflow(o.id).Deliver(request, o.id, o.handle) == nil {
			o.succeeded = true
		}

		switch o.dice.IntN(8) {
		case 0:
			_ = o.m.cfg.Ledger.Cancel(o.id) // it may be done
		case 1:
			_ = o.m.cfg.Ledger.Retry(o.id) // it may be in flight
		}
	}
}

func (o *lossyOrder) handle(ctx context.Context) error {
	_ = o.effect(ctx, "track", "") // it is optional
	err := o.effect(ctx, "charge", "payment")
	if err == nil {
		err = o.effect(ctx, "ship", "")
	}
	if err == nil || o.dice.IntN(3) > 0 {
		return err
	}

	refund := func(context.Context, string) error { return o.receive("refund") }
	if profiler.Undo(ctx, "refund", "payment", refund) == nil && !o.unanswered["refund"] {
		o.refunded = true
	}
	return []error{profiler.Permanent(err), errors.New("status 409 Conflict")}[o.dice.IntN(2)]
}

func (o *lossyOrder) effect(ctx context.Context, name, id string) error {
	_, err := profiler.Effect(ctx, name, id, func(context.Context, string) (any, error) { return nil, o.receive(name) })
	return err
}

// receive is a receiver that answers, refuses, cannot be reached, or acts without an answer.
func (o *lossyOrder) receive(effect string) error {
	switch o.dice.IntN(8) {
	case 0:
		delete(o.unanswered, effect)
		return errDeclined
	case 1:
		return io.ErrClosedPipe
	case 2, 3:
		o.unanswered[effect] = true
		return context.DeadlineExceeded
	case 4:
		o.unanswered[effect] = true
		return o.m.receive(errCutOff)
	}

	delete(o.unanswered, effect)
	return nil
}
