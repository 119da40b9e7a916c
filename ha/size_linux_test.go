package ha_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// largestProgram leaves room for growth, but not for a database driver, nor for a call that keeps the linker from
// dropping unused methods, such as reflect's MethodByName or the execution of a template.
const largestProgram = 24_000_000

// TestSize links the program in docs/library.md, without cgo and symbols.
func TestSize(t *testing.T) {
	system.Test(t)
	if runtime.GOARCH != "amd64" {
		t.Skip("the limit is for amd64")
	}
	page, err := os.ReadFile("../docs/library.md")
	found := regexp.MustCompile("(?s)```go\n(package main\n.*?)```").FindSubmatch(page)
	if found == nil {
		t.Fatalf("the page has no Go program: %v", err)
	}
	program := filepath.Join(t.TempDir(), "shop")
	if err := os.WriteFile(program+".go", found[1], 0o600); err != nil {
		t.Fatal(err)
	}
	build := exec.Command("go", "build", "-trimpath", "-ldflags=-s -w", "-o", program, program+".go")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	info, err := os.Stat(program)
	if err != nil {
		t.Fatal(err)
	}
	if info.Size() > largestProgram {
		t.Errorf("the program has %d bytes, more than %d; go build -ldflags=-dumpdep shows why a symbol is linked",
			info.Size(), largestProgram)
	}
}
