//go:build unix

package weave

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// withoutAnswer returns the environment of a program whose instance does not answer.
func withoutAnswer(t *testing.T) []string {
	return environ("INTERLOK_HA_SOCKET=" + filepath.Join(t.TempDir(), "gone"))
}

// wantRefusal checks the output of the program shipping for a producer that has not run.
func wantRefusal(t *testing.T, out string) {
	t.Helper()
	if strings.Contains(out, "shipped") || !strings.Contains(out, "failed: ") {
		t.Errorf("the program has printed %q, want an error and no shipment", out)
	}
}

func TestRemedyAddsTheModule(t *testing.T) {
	dir := program(t, "-- go.mod --\nmodule m\n\ngo 1.20\n"+shipping)
	_, err := tryWeave(t, dir, false, "run", ".")
	if err == nil {
		t.Fatal("a module without package profiler is woven")
	}

	script := "set -e\n"
	for line := range strings.SplitSeq(err.Error(), "\n") {
		if strings.HasPrefix(line, "  import ") {
			script += "echo 'package main;" + line + "' >require.go\n"
		} else if strings.HasPrefix(line, "  go ") {
			script += strings.ReplaceAll(line, "$HOME/interlok-ha", root) + "\n"
		}
	}
	mustRun(t, dir, environ("GOSUMDB=off"), "sh", "-c", script)

	run := weaveFor(t, dir, false, "run", ".").Args
	if out := mustRun(t, dir, environ(), "go", run...); out != "shipped p-1\n" {
		t.Errorf("without an instance the program has printed %q, want the shipment", out)
	}
	wantRefusal(t, mustRun(t, dir, withoutAnswer(t), "go", run...))
}

func TestEarlierLibraryIsRefused(t *testing.T) {
	const earlier = `-- go.mod --
module m

go 1.27

require ` + modulePath + ` v0.0.0

replace ` + modulePath + ` => ./earlier
-- earlier/go.mod --
module ` + modulePath + `
-- earlier/internal/release/release.go --
package release

const Level = 1
-- earlier/profiler/profiler.go --
package profiler
`
	for _, imports := range []string{"", `import _ "` + releasePath + `"`} {
		_, err := tryWeave(t, program(t, earlier+imports+"\n"+shipping), false, "build")
		if err == nil || !strings.Contains(err.Error(), "requires an earlier release") {
			t.Errorf("with %q the error is %v, want one about the release", imports, err)
		}
	}
}

// The module that gets package woven has no generics, and does not itself require ours.
func TestModulesOfAWorkspace(t *testing.T) {
	system.Test(t)
	dir := program(t, goMod+`-- go.work --
go 1.27.0

use (
	.
	./old
)
-- p.go --
package p
-- old/go.mod --
module old
`+strings.ReplaceAll(shipping, "-- main", "-- old/main"))

	env := append(withoutAnswer(t), "GOWORK="+filepath.Join(dir, "go.work"))
	r, err := Weave(t.Context(), Config{Args: []string{"run", "./old"}, Dir: dir, Temp: t.TempDir(), Environ: env})
	if err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, mustRun(t, dir, env, "go", r.Args...))
}
