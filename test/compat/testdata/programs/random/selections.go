package main

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
)

// states has the values of --state that release 0.6.0 has.
var states = []string{"in-flight", "running", "given-up", "done", "failed", "cancelled", "repeated", "unfinished"}

// printSelections prints which states select each message of the list, and what `messages cancel` or `messages retry`
// would then do to it. Scripts pass the ids from `messages ls` to those subcommands too.
func (t *term) printSelections() {
	if *only050 { // That release lacks the state unfinished.
		return
	}

	sent := t.list()
	for _, state := range states {
		selected := map[string]string{}
		for _, m := range listMessages("limit=1000&workflow=orders&state=" + state).Messages {
			id, _, _ := strings.Cut(m.ID, "@") // The id of a request ends with a hash.
			selected[id] = changedBy(m)
		}

		for _, id := range sent {
			if subcommand, ok := selected[id]; ok {
				t.delivery(id).print("--state %s selects it for %s", state, subcommand)
			} else {
				t.delivery(id).print("--state %s leaves it out", state)
			}
		}
	}
}

// changedBy returns the subcommand that changes a delivery which its filter has found.
func changedBy(m admin.Message) string {
	switch {
	case m.InFlight:
		return "cancel"
	case m.Delivered && m.State != "done":
		return "retry"
	}
	return "ls alone"
}
