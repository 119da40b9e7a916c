package flow

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

// polls finds a loop that only the deadline of its context would end. That deadline begins anew in each attempt, so
// the loop would go on for ever. Programs for release 0.2.0 also sleep under a deadline that is meant for their steps.
type polls struct {
	mu   sync.Mutex // guards last
	last map[poller]answer
}

// poller is a part of a workflow that makes one call after the other.
type poller struct{ path, goroutine string }

// answer is the last result of a poller.
type answer struct {
	step, result string
	repeated     bool // whether the one before it was the same
}

// placeholders are what a step returns that has only an effect.
var placeholders = []string{"", "null", "{}", "true", "0", `""`}

// note records the result of a step.
func (p *polls) note(ctx context.Context, e *entry, result json.RawMessage) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil {
		p.last = map[poller]answer{}
	}
	who, next := poller{branchOf(ctx).path, e.goroutine}, answer{step: e.name, result: string(result)}
	last := p.last[who]
	next.repeated = last.step == next.step && last.result == next.result
	p.last[who] = next
}

// repeats reports whether the caller has received the same answer twice in a row.
func (p *polls) repeats(ctx context.Context, e *entry) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.last[poller{branchOf(ctx).path, e.goroutine}]
	return last.repeated && !slices.Contains(placeholders, last.result)
}

// isEndlessPoll reports whether a sleep beyond its deadline has to be refused. A deadline that not even one sleep fits
// is not meant to end a loop.
func (a *attempt) isEndlessPoll(ctx context.Context, e *entry) bool {
	if a.task.AnySleep || a.task.Level < flowapi.Level {
		return false
	}
	deadline, _ := ctx.Deadline()
	return e.sleep < time.Until(deadline) && a.polls.repeats(ctx, e)
}
