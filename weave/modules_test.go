//go:build linux

package weave

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const shipping = `-- main.go --
package main

import "context"

type Order struct{ ID int }

type Parcel struct{ ID string }

//profiler:step orders workflow
func handle(ctx context.Context, o Order) error {
	if o.ID == 0 {
		return nil
	}
	return ship(ctx, Parcel{"p-1"})
}

//profiler:step ship producer fence
func ship(context.Context, Parcel) error { return nil }

func main() { _ = handle(context.Background(), Order{17}) }
-- main_test.go --
package main

import "testing"

func TestMain(t *testing.T) { main() }
`

var shipped = []string{
	"17 workflow orders started", "17 producer ship started fenced", "17 producer ship completed",
	"p-1 workflow ship completed", "17 workflow orders completed",
}

func TestModulesOfAnOldGo(t *testing.T) {
	for _, line := range []string{"", "go 1.20"} { // without a line the language is 1.16, which has no generics
		dir, to := program(t, "-- go.mod --\nmodule m\n"+line+"\n"+shipping), startInstance(t)
		mustRun(t, dir, environ("INTERLOK_HA_SOCKET="+to.socket), "go", weaveFor(t, dir, false, "run", ".").Args...)
		if got := to.told(); !slices.Equal(got, shipped) {
			t.Errorf("with %q the program reports %q", line, got)
		}
	}
}

func TestCoverKeepsTheHooksAndTheProfile(t *testing.T) {
	dir, to := program(t, goMod+shipping), startInstance(t)
	env, out := environ("INTERLOK_HA_SOCKET="+to.socket), t.TempDir()
	profile := func(args []string) string {
		mustRun(t, dir, env, "go", args...)
		text, err := os.ReadFile(filepath.Join(out, "profile"))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	args := []string{"test", ".", "-count=1", "-coverprofile", filepath.Join(out, "profile")}
	if plain, woven := profile(args), profile(weaveFor(t, dir, false, args...).Args); woven != plain {
		t.Errorf("the profile is\n%s\nand without hooks\n%s", woven, plain)
	}
	if got := to.told(); !slices.Equal(got, shipped) {
		t.Errorf("the test reports %q", got)
	}

	// A build covers the whole module, which the copy of package hook is a part of.
	run := weaveFor(t, dir, false, "run", "-toolexec", "env", "-covermode=atomic", ".").Args
	mustRun(t, dir, append(env, "GOCOVERDIR="+out), "go", run...)
	if got := to.told(); !slices.Equal(got, shipped) {
		t.Errorf("the program reports %q", got)
	}
	metas, _ := filepath.Glob(filepath.Join(out, "covmeta.*"))
	if len(metas) != 1 {
		t.Fatalf("the program has written %q", metas)
	}
	meta, _ := os.ReadFile(metas[0])
	if !strings.Contains(string(meta), "main.go") || strings.Contains(string(meta), "step.go") {
		t.Errorf("the covered files are not those of the program: %q", meta)
	}
}

func TestEachStepNamesItsID(t *testing.T) {
	var got []string
	for _, p := range weaveFor(t, program(t, goMod+shipping), false, "build").Points {
		got = append(got, p.IDOrigin)
	}
	want := []string{"its id is o.ID", "its id is that of the calling workflow, or else (main.Parcel).ID"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
