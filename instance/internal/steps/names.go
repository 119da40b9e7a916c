package steps

import (
	"sync"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// maxStepNames limits how many names the plugins see for each kind of step. Otherwise a program that uses a new name
// for each message would exhaust the memory.
const maxStepNames = 4096

// otherSteps is the name under which the plugins see the steps beyond that limit.
const otherSteps = "(other)"

// stepName identifies a workflow, or a step of a workflow.
type stepName struct{ kind, name, instance string }

// stepNames has the profiler's step for each name that a program has used.
type stepNames struct {
	profiler *profiler.Profiler

	mu     sync.Mutex // guards the fields below
	steps  map[stepName]*profiler.Step
	counts map[string]int // the number of steps of each kind
}

// step returns the profiler's step with this name, and creates it when the name is first used.
func (n *stepNames) step(name stepName) *profiler.Step {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.steps == nil {
		n.steps = map[stepName]*profiler.Step{}
		n.counts = map[string]int{}
	}

	if n.steps[name] == nil && n.counts[name.kind] >= maxStepNames {
		name = stepName{kind: name.kind, name: otherSteps}
	}

	if n.steps[name] == nil {
		kind := profiler.ParseKind(name.kind)
		n.steps[name] = n.profiler.Step(kind, name.name, profiler.Instance(name.instance), profiler.Stored())
		n.counts[name.kind]++
	}
	return n.steps[name]
}
