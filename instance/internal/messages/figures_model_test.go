package messages

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// drawnWork is an order or a run of a drawn history. Its steps run one after the other.
type drawnWork struct {
	id    string
	isRun bool
	// steps is how many steps it needs, of which done have completed. One try in failsOneIn fails.
	steps, done, failsOneIn int

	// One of these two names the attempt in progress, if there is one.
	delivery uint64
	attempt  string
	// stepBegan is zero between the steps.
	attemptBegan, stepBegan time.Time
}

func (w *drawnWork) step() string { return []string{"pack", "ship", "ship", "mail"}[w.done%4] }

// drawnHistory plays a service and an operator at random.
type drawnHistory struct {
	*clocked
	random *rand.Rand
	all    []*drawnWork
	// tasks has the attempts that the engine has sent, and stopProgram disconnects the program that receives them.
	tasks       chan flowapi.Task
	stopProgram func()
	// interrupted counts the attempts of orders that the history has interrupted.
	interrupted uint64
}

func (h *drawnHistory) startProgram() {
	ctx, cancel := context.WithCancel(h.t.Context())
	tasks := make(chan flowapi.Task, 1000)
	h.tasks = tasks
	h.stopProgram = cancel

	go func() {
		work := flowapi.Work{Workflows: []flowapi.Workflow{{Name: "w"}}}
		_ = h.engine.Work(ctx, work, func(task flowapi.Task) error { // It ends with its term or its context.
			if task.Type == flowapi.TaskRun {
				tasks <- task
			}
			return nil
		})
	}()
}

// kill ends the master or only its service.
func (h *drawnHistory) kill(master bool) {
	h.pass(time.Second) // The starts of the attempts and the steps are stored by then.
	for _, w := range h.all {
		if w.delivery != 0 {
			h.interrupted++
		}
		w.delivery = 0
		w.attempt = ""
		w.stepBegan = time.Time{}
	}

	if master {
		h.killMaster(time.Duration(1+h.random.IntN(90)) * time.Second)
	} else {
		h.killService()
	}
	h.stopProgram()
	synctest.Wait()

	// Some messages are delivered again before the master's search for interrupted ones.
	h.advance(h.all[0])
	h.CountInterrupted(h.t.Context())
	h.FindLooseEnds(h.t.Context())
	h.startProgram()
}

// advance lets an order or a run take its next action.
func (h *drawnHistory) advance(w *drawnWork) {
	hasFailed := h.random.IntN(w.failsOneIn) == 0
	if w.isRun {
		h.advanceRun(w, hasFailed)
		return
	}

	end := func(outcome call.Outcome) {
		h.call(&call.End{Delivery: w.delivery, Outcome: outcome, Took: time.Since(w.attemptBegan), Error: "down"})
		w.delivery = 0
	}
	switch {
	case w.delivery == 0:
		w.delivery = h.begin(w.id)
		w.attemptBegan = time.Now()
	case w.done == w.steps:
		end(call.Completed)
	case w.stepBegan.IsZero():
		if h.call(&call.Effect{Delivery: w.delivery, Name: w.step(), ID: fmt.Sprint(w.done)}).State != "" {
			end(call.Failed) // The order was cancelled.
			return
		}
		w.stepBegan = time.Now()
	default:
		c := call.EffectEnd{Delivery: w.delivery, Name: w.step(), ID: fmt.Sprint(w.done), Outcome: call.Completed}
		c.Took = time.Since(w.stepBegan)
		w.stepBegan = time.Time{}
		if hasFailed {
			c.Outcome = call.Failed
			c.Error = "down"
			h.call(&c)
			end(call.Failed)
			return
		}
		h.call(&c)
		w.done++
	}
}

func (h *drawnHistory) advanceRun(w *drawnWork, hasFailed bool) {
	for len(h.tasks) > 0 {
		task := <-h.tasks
		other := h.all[slices.IndexFunc(h.all, func(w *drawnWork) bool { return w.id == task.ID })]
		other.attempt = task.Attempt
		other.stepBegan = time.Time{}
	}

	r := flowapi.Report{Attempt: w.attempt, Op: flowapi.OpComplete, Step: fmt.Sprint(w.step(), "#", w.done+1)}
	switch {
	case w.attempt == "":
		check(h.t, h.engine.Start(h.t.Context(), flowapi.Run{Workflow: "w", ID: w.id}))
		return
	case w.done == w.steps:
		r.Step = ""
	case w.stepBegan.IsZero():
		r.Op = flowapi.OpBegin
		w.stepBegan = time.Now()
	case hasFailed:
		r.Op = flowapi.OpFail
		r.Error = "down"
		r.Retry = flowapi.Retry{Attempts: 3, BackoffMs: 1}
		w.stepBegan = time.Time{}
	default:
		w.done++
		w.stepBegan = time.Time{}
	}

	answer, err := h.engine.Report(h.t.Context(), r)
	check(h.t, err)
	if !answer.Proceed && w.attempt != "" { // The function returns.
		_, err = h.engine.Report(h.t.Context(), flowapi.Report{Attempt: w.attempt, Op: flowapi.OpSuspend})
		check(h.t, err)
		w.attempt = ""
		w.stepBegan = time.Time{}
	}
}

func (h *drawnHistory) play() {
	for i := range 6 {
		h.all = append(h.all, &drawnWork{
			id:         fmt.Sprint("m-", i),
			isRun:      i%2 == 1,
			steps:      []int{3, 8, 50, 50}[h.random.IntN(4)],
			failsOneIn: []int{1, 3, 10, 100}[h.random.IntN(4)],
		})
	}

	h.startProgram()
	for range 1000 {
		w := h.all[h.random.IntN(len(h.all))]
		of := admin.MessageRef{ID: w.id}
		switch n := h.random.IntN(200); {
		case n < 3:
			h.kill(n < 2)
		case n < 5:
			_, _ = h.Cancel(h.t.Context(), of) // Most states refuse a cancel or a retry.
		case n < 20:
			_, _ = h.Retry(h.t.Context(), of)
		default:
			h.advance(w)
		}
		h.pass(time.Duration(1+h.random.IntN(2)) * time.Second)
	}

	h.wantNoStepLongerThanItsWorkflow()
	h.kill(false) // A step that has outlived its run counts when its program reports it, or dies.
	h.stopProgram()
	h.pass(time.Second)
}

func (h *drawnHistory) wantNoStepLongerThanItsWorkflow() {
	for _, row := range h.report().Steps {
		if row.Share > 1.001 {
			h.t.Errorf("%s of %s has the share %v, want at most 1", row.Step, row.Workflow, row.Share)
		}
	}
}

// wantFailures compares the failures of a row in a span of time with the list behind their link.
func (h *drawnHistory) wantFailures(row *admin.ProfileRow, q admin.MessageQuery, failures, interrupted uint64) {
	counted := map[string]int{}
	for _, run := range h.counted {
		isInSpan := run.EndedAt.UnixMilli() >= q.FromMs && run.EndedAt.UnixMilli() < q.ToMs
		if run.Workflow == row.Workflow && run.Step == row.Step && run.HasFailed && isInSpan {
			counted[run.ID]++
		}
	}

	q.FailedStep = row.Step
	q.FailedAttempt = row.Step == ""
	q.AnyEnding = true
	p := h.list(q)
	var sum admin.MessageFailures
	for _, m := range p.Messages {
		isExact := m.Failures.Count == counted[m.Key] && m.Failures.Count > 0
		if !isExact && (!m.Failures.MayBeMore || m.Failures.Count > counted[m.Key]) {
			h.t.Errorf("%+v lists %s with %+v, and the profile has %d", q, m.Key, m.Failures, counted[m.Key])
		}

		sum.Count += counted[m.Key]
		sum.Interrupted += m.Failures.Interrupted
		sum.MayBeMore = sum.MayBeMore || m.Failures.MayBeMore || (row.Step == "" && m.Attempts > 4)
	}

	lacksInterrupted := uint64(sum.Interrupted) < interrupted && !sum.MayBeMore
	isComplete := uint64(sum.Count) == failures && p.TimesMissing == 0
	if !isComplete || uint64(sum.Interrupted) > interrupted || lacksInterrupted {
		h.t.Errorf("%+v lists %q with %+v and leaves out %d, want %d failures of %v, and %d interrupted",
			q, keysOf(p.Messages), sum, p.TimesMissing, failures, counted, interrupted)
	}
}

// wantSlowest checks that the list behind a maximum begins with that time. It reports whether the list has said instead
// that it leaves messages out.
func (h *drawnHistory) wantSlowest(row *admin.ProfileRow, q admin.MessageQuery, maxUs int64, id string) (isNoted bool) {
	q.Step = row.Step
	q.SlowerThanUs = maxUs
	q.AnyEnding = true
	p := h.list(q)
	isListed := slices.Contains(keysOf(p.Messages), id)
	if !isListed && p.TimesMissing == 0 {
		h.t.Errorf("%+v lists %q without a note, want %s", q, keysOf(p.Messages), id)
	}

	q.SlowerThanUs += 1000
	if slower := h.list(q); slower.Matches > 0 {
		h.t.Errorf("%+v lists %q, which are slower than the maximum", q, keysOf(slower.Messages))
	}
	return !isListed
}

// TestEachFigureAgreesWithItsList draws histories with kills, cancels and retries. It then follows the links of each
// row of the profile, for the whole time and for each minute.
func TestEachFigureAgreesWithItsList(t *testing.T) {
	t.Parallel()
	for seed := range system.Count(2, 8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &drawnHistory{clocked: newClocked(t), random: rand.New(rand.NewPCG(uint64(seed), 0))}
				h.play()
				h.wantNoStepLongerThanItsWorkflow()

				report := h.report()
				for _, row := range report.Steps {
					if row.Workflow == "orders" && row.Step == "" && row.Interrupted != h.interrupted {
						t.Errorf("the profile has %d interrupted attempts, want %d", row.Interrupted, h.interrupted)
					}
					h.followLinks(&report, &row)
				}
			})
		})
	}
}

func (h *drawnHistory) followLinks(report *admin.Profile, row *admin.ProfileRow) {
	q := admin.MessageQuery{Workflow: row.Workflow, FromMs: report.Since.UnixMilli(), ToMs: report.Until.UnixMilli()}
	h.wantFailures(row, q, row.Failures, row.Interrupted)
	if row.MaxUs != nil && h.wantSlowest(row, q, *row.MaxUs, row.SlowestID) {
		h.t.Errorf("%s has not kept the longest try of %q", row.SlowestID, row.Step)
	}

	series := row.Series
	for i := range series.Runs {
		q.FromMs = report.Since.UnixMilli() + int64(i)*report.IntervalMs
		q.ToMs = q.FromMs + report.IntervalMs

		var interrupted uint64
		if series.Interrupted != nil {
			interrupted = series.Interrupted[i]
		}
		h.wantFailures(row, q, series.Failures[i], interrupted)
		if series.MaxUs[i] > 0 {
			h.wantSlowest(row, q, series.MaxUs[i], series.SlowestIDs[i])
		}
	}
}
