package cache

import "strings"

// runPrefix begins the key of each run of a workflow, flow/WORKFLOW/ID. A table counts these keys by workflow, so that
// a run can be found by its id alone.
const runPrefix = "flow/"

// workflowOfRun returns the workflow in the key of a run. ok is false for other keys.
func workflowOfRun(key string) (name string, ok bool) {
	if name, ok = strings.CutPrefix(key, runPrefix); ok {
		name, _, ok = strings.Cut(name, "/")
	}
	return name, ok
}

// countRun records that a key was added (sign = 1) or removed (sign = -1).
func (t *table) countRun(key string, sign int) {
	name, ok := workflowOfRun(key)
	if !ok {
		return
	}
	count := t.runsByWorkflow[name]
	if count == nil {
		count = new(int)
		t.runsByWorkflow[strings.Clone(name)] = count
	}
	if *count += sign; *count == 0 {
		delete(t.runsByWorkflow, name)
	}
}
