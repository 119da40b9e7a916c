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

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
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

// Each version goes on with a file where the other has left it.
func TestHalfSentFileSurvivesUpgradeAndGoingBack(t *testing.T) {
	old, now := releasedProgram(t), lab.Binary()
	t.Parallel()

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

	f.restart(old, "a")
	for _, change := range []struct{ direction, next string }{{"up", now}, {"back", old}} {
		direction := change.direction
		expect(direction+"-cut", "crashes", "123", "")
		expect(direction+"-failed", "rejected", "124", "rejected")
		expect(direction+"-given-up", "unreadable", "12", "given up")

		f.changeAlone(change.next)
		expect(direction+"-cut", "works", "34", "<nil>")
		expect(direction+"-failed", "works", "", "rejected")
		expect(direction+"-given-up", "works", "", "given up")

		f.do("a", "messages", "retry", "--state", "failed")
		f.do("a", "messages", "retry", "--state", "given-up")
		if change.next == now { // UPGRADE(0.13.0): That release keeps no digest of a rejected item.
			expect(direction+"-failed", "works", "", "the next delivery runs")
		}
		expect(direction+"-failed", "works", "3", "<nil>")
		expect(direction+"-given-up", "works", "34", "<nil>")
	}
}
