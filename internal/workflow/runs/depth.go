package runs

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// checkDepth returns an error if a value is nested too deeply. from is the key of the run that has produced the value,
// or "" if the value comes from outside.
func (t *term) checkDepth(what string, value []byte, from string) error {
	err := flowapi.CheckDepth(what, value)
	if err != nil && from != "" && t.hasDeepValue(from) {
		return nil
	}
	return err
}

// hasDeepValue reports whether the journal of a run has a value that exceeds the limit. Release 0.13.0 and earlier ones
// have stored such runs, which may pass their values on until they end.
func (t *term) hasDeepValue(key string) bool {
	rec, _ := t.newestRecord(key)
	if rec == nil {
		return false
	}

	events, _ := t.store.journal(rec) // Without its journal the run cannot go on anyway.
	return slices.ContainsFunc(events, func(e Event) bool { return admin.Depth(e.Value) > flowapi.MaxDepth })
}
