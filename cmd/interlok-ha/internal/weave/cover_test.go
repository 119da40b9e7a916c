//go:build unix

package weave

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCoverKeepsTheHooksAndTheProfile(t *testing.T) {
	dir, out := program(t, goMod+shipping), t.TempDir()
	profile := func(args []string) string {
		mustRun(t, dir, environ(), "go", args...)
		text, err := os.ReadFile(filepath.Join(out, "profile"))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}

	args := []string{"test", ".", "-v", "-count=1", "-coverprofile", filepath.Join(out, "profile")}
	test := weaveFor(t, dir, false, args...).Args
	if plain, woven := profile(args), profile(test); woven != plain {
		t.Errorf("the profile is\n%s\nand without hooks\n%s", woven, plain)
	}
	wantRefusal(t, mustRun(t, dir, withoutAnswer(t), "go", test...))

	// A build covers the whole module, which package woven is a part of.
	run := weaveFor(t, dir, false, "run", "-toolexec", "env", "-covermode=atomic", ".").Args
	wantRefusal(t, mustRun(t, dir, append(withoutAnswer(t), "GOCOVERDIR="+out), "go", run...))

	metas, _ := filepath.Glob(filepath.Join(out, "covmeta.*"))
	if len(metas) != 1 {
		t.Fatalf("the program has written %q", metas)
	}
	meta, _ := os.ReadFile(metas[0])
	if !strings.Contains(string(meta), "main.go") || strings.Contains(string(meta), "woven.go") {
		t.Errorf("the covered files are not those of the program: %q", meta)
	}
}
