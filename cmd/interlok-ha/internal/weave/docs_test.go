//go:build unix

package weave

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// aroundTheDocs makes a program of the functions that the manual shows. It reads orders from its standard input.
const aroundTheDocs = `package main

import (
	"context"
	"fmt"
	"os"

	_ "github.com/interlok-ha/interlok-ha/profiler"
)

type Order struct{ ID, Item string }

func main() {
	var o Order
	for n, _ := fmt.Scan(&o.ID, &o.Item); n == 2; n, _ = fmt.Scan(&o.ID, &o.Item) {
		if err := handle(context.Background(), o); err != nil {
			fmt.Fprintln(os.Stderr, o.ID, "failed:", err)
		}
	}
}

`

// TestProgramOfTheDocs: what docs/reference/hooks.md shows is woven, builds and runs.
func TestProgramOfTheDocs(t *testing.T) {
	page, err := os.ReadFile(root + "/docs/reference/hooks.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(page), "```go\n//profiler:")
	source, _, ok := strings.Cut(rest, "```\n")
	if !ok {
		t.Fatal("docs/reference/hooks.md has no program")
	}
	dir := program(t, goMod+"-- main.go --\n"+aroundTheDocs+"//profiler:"+source)
	r := weaveFor(t, dir, false, "build", "-o", "orders", ".")
	if len(r.Points) != 3 {
		t.Errorf("%d steps, want 3", len(r.Points))
	}
	mustRun(t, dir, environ(), "go", r.Args...)
	cmd := exec.Command("./orders")
	cmd.Dir, cmd.Env, cmd.Stdin = dir, environ(), strings.NewReader("o-17 spoon\no-18 fork\n")
	out, err := cmd.CombinedOutput()
	if want := "sent o-17 one spoon\nsent o-18 one fork\n"; err != nil || string(out) != want {
		t.Errorf("printed %q, %v", out, err)
	}
}
