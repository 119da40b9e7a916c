//go:build linux

package compat

import "testing"

var sqlModel = []string{"sqlalchemy==2.1.10", "sqlmodel==0.0.55"}

func TestOutcomesOfStoredRows(t *testing.T) {
	compareOutcomes(t, userProgram{name: "rows", since: release040, packages: sqlModel}, func(r *trial) {
		r.do("messages", "start", "bills", "b-1", "1")
		r.awaitEnd("b-1")
		r.do("messages", "start", "appends", "a-1", "2")
		r.awaitEnd("a-1")
	})
}
