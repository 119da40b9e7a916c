//go:build linux

package compat

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// splitVerb is the argument that makes the test's program deliver a file.
const splitVerb = "compat-split"

// split delivers a file of four rows, and prints the posted rows and the error. fault says what happens to the third
// row: it "works", is "rejected", is "unreadable", or "crashes" the program after its post.
func split(id, fault string) {
	third := map[string]error{
		"rejected":   profiler.Permanent(errors.New("the row is short")),
		"unreadable": errors.New("the disk does not answer"),
	}[fault]
	rows := func(yield func(int, error) bool) {
		_ = yield(1, nil) && yield(2, nil) && yield(3, third) && yield(4, nil)
	}
	post := func(_ context.Context, _ string, row int) error {
		fmt.Print(row)
		if row == 3 && fault == "crashes" {
			os.Exit(0)
		}
		return nil
	}

	ctx := context.Background()
	files := must(profiler.Connect(ctx)).Workflow("files", profiler.Attempts(1))
	handle := func(ctx context.Context) error { return profiler.Each(ctx, "post", rows, 1, post) }
	fmt.Print(" ", files.Deliver(ctx, id, handle))
}

// An earlier master runs no part, and keeps the checkpoints when it writes their records.
func TestDowngradeInMidFileLosesNothing(t *testing.T) {
	system.Test(t)
	earlier := map[string]string{"0.8.0": programOf(t, release080)}
	if *all {
		earlier["0.7.0"] = programOf(t, release070)
	}

	t.Parallel()
	for release, old := range earlier {
		t.Run(release, func(t *testing.T) { downgradeInMidFile(t, old) })
	}
}

func downgradeInMidFile(t *testing.T, old string) {
	f := newFleet(t, 1)
	expect := func(id, fault, wantRows, wantEnd string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), must(os.Executable()), splitVerb, id, fault)
		cmd.Env = []string{"INTERLOK_HA_SOCKET=" + f.Socket("a")}
		rows, end, _ := strings.Cut(string(must(cmd.Output())), " ")
		if rows != wantRows || !strings.Contains(end, wantEnd) {
			t.Errorf("%s posts the rows %q and ends with %q, want %q and %q", id, rows, end, wantRows, wantEnd)
		}
	}
	expectText := func(want string, args ...string) {
		t.Helper()
		if out := f.do("a", args...); !strings.Contains(out, want) {
			t.Errorf("%q lacks %q:\n%s", args, want, out)
		}
	}

	f.restart(lab.Binary(), "a")
	expect("cut", "crashes", "123", "")
	expect("failed", "rejected", "124", "rejected")
	expect("given-up", "unreadable", "12", "given up")
	expect("untouched", "unreadable", "12", "given up")

	f.restart(old, "a")
	for _, id := range []string{"cut", "failed", "given-up", "new"} {
		expect(id, "works", "", "upgrade interlok-ha")
	}

	// The records that the earlier master has written are no longer set aside, but a rejected part stays rejected.
	f.restart(lab.Binary(), "a")
	expect("cut", "works", "34", "<nil>")
	expect("given-up", "works", "34", "<nil>")
	expect("new", "works", "1234", "<nil>")
	expect("untouched", "works", "", "given up")
	expect("failed", "works", "", "rejected")

	expectText("3 done, 0 open, 1 rejected, 0 repeated", "messages", "ls")
	expectText("4 done, 0 open, 0 rejected, 1 repeated", "messages", "show", "cut")
	f.do("a", "messages", "retry", "--state", "failed")
	f.do("a", "messages", "retry", "--state", "given-up")
	expect("failed", "works", "3", "<nil>")
	expect("untouched", "works", "34", "<nil>")

	lab.Wait(t, "one step for all parts in the profile", time.Minute, func() bool {
		return strings.Count(f.do("a", "profile"), "post") == 1
	})
}
