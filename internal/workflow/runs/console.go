package runs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

var _ flowapi.Console = (*Engine)(nil)

// State returns a run with its completed steps. If a slave's copy lacks the run, it waits up to replicationWait for the
// run to be replicated.
func (e *Engine) State(ctx context.Context, r flowapi.Run) (s flowapi.RunState, err error) {
	if err := r.Check(); err != nil {
		return s, usageError(err)
	}

	key := keyOf(r)
	for began := time.Now(); !e.store.has(key) && !e.Leads() && time.Since(began) < replicationWait; {
		if !timing.Sleep(ctx, pollEvery) {
			break
		}
	}

	m, _ := e.store.get(key)
	_, h, ok := HeaderOf(&m)
	if !ok {
		return s, e.store.unknownRunError(key)
	}

	s = e.stateOf(r.ID, &m, &h)
	_, tail, _ := bytes.Cut(m.Payload, []byte("\n"))
	events, err := e.store.journal(&Record{Header: h, Message: m, tail: tail})
	s.Result = h.Result
	s.Partial = err != nil

	for _, event := range events {
		switch {
		case event.Type == EventStarted:
			s.Input = event.Value
		case event.Type == EventCompleted && !slices.Contains(builtinSteps, nameOf(event.Step)):
			s.Steps = append(s.Steps, flowapi.CompletedStep{
				Name:    nameOf(event.Step),
				Branch:  strings.TrimSuffix(flowapi.PathOf(event.Step), "."),
				Result:  event.Value,
				EndedMs: event.At,
				TookUs:  event.TookUs,
			})
		}
	}
	return s, nil
}

// builtinSteps are the steps that the libraries record for their own use.
var builtinSteps = []string{"(sleep)", "(wait)", "(items)", "(input)", "(signal)"}

// stateOf returns the summary of a stored run, without its input, steps and result.
func (e *Engine) stateOf(id string, m *codec.Envelope, h *Header) flowapi.RunState {
	s := flowapi.RunState{
		ID:        id,
		State:     h.State,
		Phase:     e.PhaseOf(m, h),
		Error:     m.Error,
		StartedMs: h.Created,
		UpdatedMs: m.Updated,
		WakesMs:   h.WakesAt(),
	}
	if s.State == flowapi.Running && s.Phase != flowapi.Retrying { // the run has recovered from its last error
		s.Error = ""
	}
	return s
}

// walkRuns calls visit for the runs of the workflow q.Workflow, or of all workflows if that is empty. If q asks for a
// phase, or for runs that are running or given up, it reads only the unfinished runs.
func (e *Engine) walkRuns(ctx context.Context, q flowapi.RunQuery, visit func(*codec.Envelope)) {
	prefix := codec.RunPrefix
	if q.Workflow != "" {
		prefix += q.Workflow + "/"
	}

	isWanted := func(key string) bool { return strings.HasPrefix(key, prefix) }
	var m codec.Envelope
	read := func(entry *cachetypes.Entry) {
		m, _ = codec.Decode(entry.Value) // a value that is no message has no header, so visit skips it
		visit(&m)
	}

	if q.Phase != "" || (&Header{State: q.State}).pinned() {
		e.store.named.WalkInFlight("", func(entry *cachetypes.Entry) bool {
			if isWanted(entry.Key) {
				read(entry)
			}
			return ctx.Err() == nil
		})
		return
	}

	blocks := e.store.named.Blocks()
	for i := len(blocks.Versions) - 1; i >= 0 && ctx.Err() == nil; i-- { // later blocks tend to have newer runs
		blocks.Walk(i, isWanted, read)
	}
}

// List returns the runs that match q, the one that was started last first.
func (e *Engine) List(ctx context.Context, q flowapi.RunQuery) (l flowapi.RunList, err error) {
	if err := q.Check(); err != nil {
		return l, usageError(err)
	}

	var after flowapi.RunState
	if q.After != "" {
		if after, err = e.State(ctx, flowapi.Run{Workflow: q.Workflow, ID: q.After}); err != nil {
			return l, err
		}
	}

	// Keep only the newest runs, and trim the list whenever it has twice the limit, so that memory stays bounded.
	l.Runs = []flowapi.RunState{}
	limit := cmp.Or(q.Limit, flowapi.DefaultListed)
	oldest := int64(math.MinInt64) // runs that were started before this time cannot be in the list any more
	trim := func() {
		slices.SortFunc(l.Runs, newestFirst)
		if len(l.Runs) > limit {
			oldest = l.Runs[limit].StartedMs
			l.Runs = l.Runs[:limit]
		}
	}

	e.walkRuns(ctx, q, func(m *codec.Envelope) {
		state, created, _ := PeekHeader(m)
		beforePage := q.After != "" && created > after.StartedMs
		if cmp.Or(q.State, state) != state || created < oldest || beforePage {
			return
		}

		name, h, ok := HeaderOf(m)
		s := e.stateOf(name.ID, m, &h)
		followsCursor := q.After == "" || newestFirst(after, s) < 0
		if ok && cmp.Or(q.Phase, s.Phase) == s.Phase && followsCursor {
			l.Runs = append(l.Runs, s)
		}
		if len(l.Runs) > 2*limit {
			trim()
		}
	})

	trim()
	return l, ctx.Err()
}

func newestFirst(a, b flowapi.RunState) int {
	return cmp.Or(cmp.Compare(b.StartedMs, a.StartedMs), strings.Compare(b.ID, a.ID))
}

// Due is the stored schedule of a workflow.
type Due struct {
	Cron, Zone string
	Next       time.Time
}

// Scheduled returns the workflows that have a stored schedule. It searches the whole cache.
func (e *Engine) Scheduled() (names []string) {
	for _, key := range e.store.named.KeysWithPrefix(cursorPrefix) {
		if name := key[len(cursorPrefix):]; e.DueOf(name).Cron != "" {
			names = append(names, name)
		}
	}
	return names
}

// DueOf returns the schedule of a workflow from this instance's copy. It is empty if there is none.
func (e *Engine) DueOf(workflow string) Due {
	var c cursor
	m, _ := e.store.get(cursorPrefix + workflow)
	_ = json.Unmarshal(m.Payload, &c) // most workflows have no cursor
	return Due{c.Cron, c.Zone, c.Next}
}

// Defined returns the workflows that a program defines now. It returns nil unless this instance is master.
func (e *Engine) Defined() map[string]bool {
	t := e.current()
	if t == nil {
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	names := map[string]bool{}
	for name, q := range t.queues {
		if len(q.workers) > 0 {
			names[name] = true
		}
	}
	return names
}
