package testkit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// maxUnrepeated is how many attempts in a row may call only steps that no earlier attempt has called, before the
// workflow counts as not deterministic. Parallel branches can cause a few such attempts.
const maxUnrepeated = 200

// transactionSlot is the step with which the Python package marks a transaction of Django. A replay does not repeat it.
const transactionSlot = "(signal)#0"

// replays implements Config.Replay. It lets a step begin, or a run end, only when a second attempt has sent the
// same report.
type replays struct {
	comparesArguments bool

	mu        sync.Mutex // guards the maps, and all that they point to
	byRun     map[[2]string]*runReplay
	byAttempt map[string]*runReplay
}

// runReplay has the steps and the result that the attempts of one run have reported.
type runReplay struct {
	repeated      map[string]bool   // whether a second attempt has requested each step
	digests       map[string]string // the digest of the arguments with which each step was first requested
	end           string            // the result of the first attempt that reached the end, or "an error"
	unrepeated    int               // attempts since a step was last repeated
	hasFailedStep bool              // whether a step has failed, so that parallel ones may be skipped
}

func newReplays(comparesArguments bool) *replays {
	return &replays{
		comparesArguments: comparesArguments,
		byRun:             map[[2]string]*runReplay{},
		byAttempt:         map[string]*runReplay{},
	}
}

// begin records that an attempt of a run begins.
func (p *replays) begin(t flowapi.Task) {
	p.mu.Lock()
	defer p.mu.Unlock()

	run := [2]string{t.Workflow, t.ID}
	if p.byRun[run] == nil {
		p.byRun[run] = &runReplay{repeated: map[string]bool{}, digests: map[string]string{}}
	}

	p.byAttempt[t.Attempt] = p.byRun[run]
	p.byRun[run].unrepeated++
	for _, o := range t.Steps {
		p.byRun[run].hasFailedStep = p.byRun[run].hasFailedStep || o.Error != ""
	}
}

// admit reports whether the engine is to receive a report. It may replace the report.
func (p *replays) admit(r *flowapi.Report) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	h := p.byAttempt[r.Attempt]
	switch {
	case h == nil, r.Step == transactionSlot: // The engine ignores an unknown attempt, such as one of an earlier test.
	case r.Op == flowapi.OpBegin, r.Op == flowapi.OpSleep:
		return h.admitStep(r, p.comparesArguments)
	case r.Step == "" && (r.Op == flowapi.OpComplete || r.Permanent):
		*r = h.checkEnd(*r)
	}
	return true
}

// admitStep is like admit for a report that begins a step or a sleep.
func (h *runReplay) admitStep(r *flowapi.Report, comparesArguments bool) bool {
	_, seen := h.repeated[r.Step]
	h.repeated[r.Step] = seen

	switch {
	case !seen && h.unrepeated > maxUnrepeated:
		*r = nondeterminismReport(*r, "it calls another step each time, such as "+r.Step)
	case !seen:
		h.digests[r.Step] = r.Digest
		return false
	case comparesArguments && h.digests[r.Step] != r.Digest:
		*r = nondeterminismReport(*r, "it calls "+r.Step+" with other arguments")
	default:
		h.unrepeated = 0
	}
	return true
}

// checkEnd returns the report to send in place of one that ends a run. The first such report suspends the run, so that
// it is replayed. A later one passes if the replay had the same steps and result, and otherwise gives the run up.
func (h *runReplay) checkEnd(r flowapi.Report) flowapi.Report {
	end := "an error"
	if r.Op == flowapi.OpComplete {
		end = withSortedKeys(r.Result)
	}

	if h.end == "" {
		h.end = end
		return flowapi.Report{Attempt: r.Attempt, Op: flowapi.OpSuspend}
	}
	if h.end != end {
		return nondeterminismReport(r, fmt.Sprintf("it returns %.200s, and not %.200s", end, h.end))
	}

	for slot, repeated := range h.repeated {
		if !repeated && !h.hasFailedStep && r.Op == flowapi.OpComplete {
			return nondeterminismReport(r, "it does not call "+slot)
		}
	}
	return r
}

// withSortedKeys returns a result in a form that does not depend on the order in which a dictionary was filled.
func withSortedKeys(result json.RawMessage) string {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(result))
	decoder.UseNumber()
	_ = decoder.Decode(&value) // A missing result is null.

	sorted, _ := json.Marshal(value) // What was decoded can be encoded.
	return string(sorted)
}

// nondeterminismReport returns a report that gives a run up, because its replay differs in the given way.
func nondeterminismReport(r flowapi.Report, how string) flowapi.Report {
	why := "the workflow is not deterministic: in a replay " + how +
		"; read the time, random values and all else that can change inside a step"
	return flowapi.Report{Attempt: r.Attempt, Op: flowapi.OpGiveUp, Error: why}
}
