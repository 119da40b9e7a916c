package weave

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
	"github.com/rogpeppe/go-internal/txtar"
	"go.uber.org/goleak"
)

// tidy is done when all tests have ended.
var tidy []func()

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		for _, f := range tidy {
			f()
		}
		os.Exit(code)
	}))
}

// program writes an archive to a folder of its own.
func program(t *testing.T, archive string) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range txtar.Parse([]byte(archive)).Files {
		name := filepath.Join(dir, filepath.FromSlash(f.Name))
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, f.Data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// environ is that of the go commands under test.
func environ(more ...string) []string {
	var env []string
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "INTERLOK_HA_") && !strings.HasPrefix(v, "GOFLAGS=") {
			env = append(env, v)
		}
	}
	// The caller's flags are kept, because other ones would compile the standard library again.
	flags := "GOFLAGS=-buildvcs=false " + os.Getenv("GOFLAGS")
	return append(append(env, flags, "GOPROXY=off", "GOWORK=off"), more...)
}

func weaveFor(t *testing.T, dir string, fence bool, args ...string) *Result {
	t.Helper()
	r, err := tryWeave(t, dir, fence, args...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func tryWeave(t *testing.T, dir string, fence bool, args ...string) (*Result, error) {
	t.Helper()
	system.Test(t)
	return Weave(t.Context(), Config{Args: args, Dir: dir, Temp: t.TempDir(), Environ: environ(), Fence: fence})
}

// root is the folder of this module.
var root, _ = filepath.Abs("../../../..")

// goMod is the beginning of an archive whose module m requires this one. It requires the same version as
// examples/woven, because Go compiles the library again for each version.
var goMod = "-- go.mod --\nmodule m\n\ngo 1.27.0\n\n" +
	"require " + modulePath + " v0.0.0-00010101000000-000000000000\n\n" +
	"replace " + modulePath + " => " + root + "\n"

// shipping is a program whose workflow ships one parcel.
const shipping = `-- main.go --
package main

import (
	"context"
	"fmt"
)

type Order struct{ ID int }

type Parcel struct{ ID string }

//profiler:step orders workflow again
func handle(ctx context.Context, o Order) error {
	if o.ID == 0 {
		return nil
	}
	return ship(ctx, Parcel{"p-1"})
}

//profiler:step ship producer fence
func ship(_ context.Context, p Parcel) error {
	_, err := fmt.Println("shipped", p.ID)
	return err
}

func main() {
	if err := handle(context.Background(), Order{17}); err != nil {
		fmt.Println("failed:", err)
	}
}
-- main_test.go --
package main

import "testing"

func TestMain(t *testing.T) { main() }
`
