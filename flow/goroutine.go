package flow

import (
	"runtime"
	"slices"
	"strings"
)

// A context cannot tell goroutines apart, because they can share it. Reading the number of a goroutine needs a printed
// stack, which is slow. So the two usual kinds of goroutine are recognised by a function that is on their stacks.
const (
	ofWorkflow = "workflow"
	ofStep     = "step"
)

//go:noinline
func asWorkflow(fn func()) { fn() }

// asStep calls the function of a step. Package profiler looks for its name on the stack too.
//
//go:noinline
func asStep(fn func()) { fn() }

var workflowPC, stepPC = returnAddress(asWorkflow), returnAddress(asStep)

// returnAddress returns the program counter that is on the stack while as calls its argument.
func returnAddress(as func(func())) uintptr {
	var pc [1]uintptr
	as(func() { runtime.Callers(2, pc[:]) })
	return pc[0]
}

// currentGoroutine returns ofWorkflow, ofStep, or else the number of the calling goroutine.
func currentGoroutine() string {
	var pcs [64]uintptr
	n := len(pcs)
	for skip := 0; n == len(pcs); skip += n {
		n = runtime.Callers(skip, pcs[:])
		switch {
		case slices.Contains(pcs[:n], workflowPC):
			return ofWorkflow
		case slices.Contains(pcs[:n], stepPC):
			return ofStep
		}
	}

	buf := make([]byte, 32)
	number, _, _ := strings.Cut(strings.TrimPrefix(string(buf[:runtime.Stack(buf, false)]), "goroutine "), " ")
	return number
}
