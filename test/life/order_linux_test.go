package life

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// orderedMode ends the value of workflowsVariable if the service also starts runs with order keys.
const orderedMode = "+ordered"

func hasOrderKeys() bool { return strings.Contains(os.Getenv(workflowsVariable), orderedMode) }

// checksOrder reports whether a life has runs with order keys. The lives that fill the cache have none, because
// they rely on the number of their runs.
func (p plan) checksOrder() bool {
	return p.has("workflows") && !p.has("evicts") && !p.plays("soak")
}

// orderKeyOf returns the order key of a run of the workflow board, which is the first letter of its id.
func orderKeyOf(id string) string { return id[:1] }

// defineBoard defines the workflow with order keys. The journal gets these further lines about its runs:
//
//	queued ID CALLED   a start or a retry, which was called at the time CALLED, has returned
//	posted ID CALLED   a try of a step runs; Step was called at the time CALLED
//	requeue ID CALLED  the run was cancelled, and its retry is called at the time CALLED
func (w *workflows) defineBoard() {
	w.board = flow.Define("board", func(ctx context.Context, _ string) (bool, error) {
		if err := w.post(ctx); err != nil {
			return false, err
		}
		if err := flow.Sleep(ctx, 150*time.Millisecond); err != nil {
			return false, err
		}
		return w.end(ctx, "board", w.post(ctx))
	}, flow.Backoff(20*time.Millisecond), flow.OrderBy(orderKeyOf))

	w.all = append(w.all, w.board)
}

// post is a step whose receiver is busy now and then.
func (w *workflows) post(ctx context.Context) error {
	called := int64(boottime.Now())
	_, err := flow.Step(ctx, "post", func(ctx context.Context) (bool, error) {
		w.say("posted", flow.ID(ctx), called)
		if rand.IntN(5) == 0 {
			return false, flow.RetryAfter(errors.New("it is busy"), 100*time.Millisecond)
		}
		return true, nil
	})
	return err
}

// startBurst sometimes starts a few runs with one key, so that they have to queue.
func (w *workflows) startBurst(ctx context.Context) {
	if w.board == nil || rand.IntN(5) > 0 {
		return
	}

	key := []string{"a", "b", "c"}[rand.IntN(3)]
	for range 3 {
		id := key + unique()
		called := int64(boottime.Now())
		if w.board.Start(ctx, id, id) == nil {
			w.say("started", "board/"+id)
			w.say("queued", id, called)
		}
	}
}

// disturbBoard cancels a run that holds a turn or waits for one, and retries half of those runs.
func (w *worker) disturbBoard(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()

	page, err := w.api.Messages(ctx, admin.MessageQuery{Workflow: "board", State: admin.MessageInFlight, Limit: 10})
	if err != nil || len(page.Messages) == 0 {
		return
	}
	target := admin.MessageRef{Workflow: "board", ID: page.Messages[rand.IntN(len(page.Messages))].ID}

	// The run need not reach its last step from now on, because even a cancel that fails may take effect.
	w.say("ended", "board/"+target.ID)
	if _, err := w.api.CancelMessage(ctx, target, writeTimeout); err != nil || rand.IntN(2) == 0 {
		return
	}

	called := int64(boottime.Now())
	w.say("requeue", target.ID, called)
	if _, err := w.api.RetryMessage(ctx, target, writeTimeout); err == nil {
		w.say("queued", target.ID, called)
	}
}

// orderEvent is a line of the journal about a run of the workflow board.
type orderEvent struct {
	kind, id   string
	called, at time.Duration
}

// turn summarizes one pass of a run through the queue of its key. A retry after a cancel begins another.
type turn struct {
	id string
	// The run has got its place between requested and acknowledged.
	requested, acknowledged time.Duration
	// The run had its turn at firstEffect or before, and still had it at lastCall or later. A frozen master may run
	// the step that it had begun, so the time of a later effect would prove nothing.
	firstEffect, lastCall time.Duration
}

// turnsOf returns the turns for each order key.
func turnsOf(events []orderEvent) map[string][]*turn {
	// The lines come from several connections, so they are not recorded in their order.
	slices.SortStableFunc(events, func(a, b orderEvent) int { return cmp.Compare(a.called, b.called) })

	turns := map[string][]*turn{}
	latest := map[string]*turn{}
	for _, e := range events {
		if latest[e.id] == nil || e.kind == "requeue" {
			latest[e.id] = &turn{id: e.id, acknowledged: never, firstEffect: never}
			turns[orderKeyOf(e.id)] = append(turns[orderKeyOf(e.id)], latest[e.id])
		}

		switch t := latest[e.id]; e.kind {
		case "queued":
			t.requested, t.acknowledged = e.called, e.at
		case "posted":
			t.firstEffect = min(t.firstEffect, e.at)
			t.lastCall = e.called
		}
	}
	return turns
}

// orderViolation describes two runs of one key that have overlapped or overtaken each other, or returns "".
func orderViolation(events []orderEvent) string {
	for _, turns := range turnsOf(events) {
		for _, a := range turns {
			for _, b := range turns {
				comesFirst := a.acknowledged < b.requested || a.firstEffect < b.lastCall
				if a != b && comesFirst && b.firstEffect < a.lastCall {
					return fmt.Sprintf("the run board/%s worked out of order at %s: board/%s had its turn until %s",
						b.id, stamp(b.firstEffect), a.id, stamp(a.lastCall))
				}
			}
		}
	}
	return ""
}

// countOrderEvents returns how many lines of each kind the journal has about runs with order keys.
func (j *journal) countOrderEvents() map[string]int {
	j.mu.Lock()
	defer j.mu.Unlock()

	counts := map[string]int{}
	for _, e := range j.progress.ordered {
		counts[e.kind]++
	}
	return counts
}

func TestAuditJudgesOrder(t *testing.T) {
	const queued = "2 queued a1 1; 4 queued a2 3; "
	const retried = queued + "6 posted a1 5; 7 requeue a1 7; 8 queued a1 7; "
	for name, c := range map[string]struct {
		lines   string
		isWrong bool
	}{
		"in order":                   {queued + "6 posted a1 5; 8 posted a2 7", false},
		"overtaken":                  {queued + "6 posted a2 5; 8 posted a1 7", true},
		"another key":                {queued + "6 posted a1 5; 8 posted b1 7; 10 posted a1 9", false},
		"starts at once":             {"3 queued a1 1; 4 queued a2 2; 6 posted a2 5; 8 posted a1 7", false},
		"unacknowledged and overlap": {"2 posted a1 1; 4 posted a2 3; 6 posted a1 5", true},
		"a frozen master":            {queued + "7 posted a2 6; 8 posted a1 5", false},
		"a retry at the back":        {retried + "10 posted a2 9; 12 posted a1 11", false},
		"a retry at the front":       {retried + "10 posted a1 9; 12 posted a2 11", true},
	} {
		j := newJournal()
		for line := range strings.SplitSeq(c.lines, ";") {
			j.record(&run{}, strings.Fields(line))
		}

		if got := j.audit(nil, 50); strings.Contains(got, "out of order") != c.isWrong {
			t.Errorf("%s: the audit says %q, want a violation: %v", name, got, c.isWrong)
		}
	}
}
