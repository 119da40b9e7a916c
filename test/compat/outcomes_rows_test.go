//go:build linux

package compat

import (
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

var sqlModel = []string{"sqlalchemy==2.1.10", "sqlmodel==0.0.55"}

func TestOutcomesOfStoredRows(t *testing.T) {
	compareOutcomes(t, userProgram{name: "rows", since: release040, packages: sqlModel}, func(r *trial) {
		r.do("messages", "start", "bills", "b-1", "1")
		r.awaitEnd("b-1")
		r.do("messages", "start", "appends", "a-1", "2")
		r.awaitEnd("a-1")
	})
}

func TestRowsAreReadAcrossReleases(t *testing.T) {
	system.Test(t)
	const today = "today"
	python := userProgram{name: "rows", packages: sqlModel}.interpreter(t)
	sources := map[string]string{
		release040: sourceOf(t, release040),
		release050: sourceOf(t, release050),
		release060: sourceOf(t, release060),
		today:      "../..",
	}
	run := func(version string, args ...string) string {
		path := "PYTHONPATH=" + filepath.Join(sources[version], "clients/python/src")
		return lab.Do(t, ".", "env", append([]string{path, python, "-B", "testdata/rows.py"}, args...)...)
	}
	for _, tt := range []struct{ writer, reader, want string }{
		{today, today, "draft None []; unloaded 1 warns []; loaded 2 raises; "},
		{today, release060, "draft None []; unloaded 1 warns []; loaded 2 raises; "},
		{release060, today, "draft None []; unloaded 1 warns []; loaded 2 raises; "},
		{today, release050, "draft None []; unloaded 1 []; loaded 2 raises; "},
		{today, release040, "draft None []; unloaded 1 []; loaded 2 []; "},
		{release050, today, "draft None warns []; unloaded 1 raises; loaded 2 raises; "},
		{release040, today, "draft None warns []; unloaded 1 []; loaded 2 []; "}, // a relationship warns once
	} {
		if got := run(tt.reader, run(tt.writer)); got != tt.want {
			t.Errorf("%s reads the rows of %s as %q, want %q", tt.reader, tt.writer, got, tt.want)
		}
	}
}
