package workload

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"
)

// With StopMain only COMMAND's own process is asked to end, by the signal chosen. It
// lets a worker finish; who is left when it has ended is killed.
func TestStopMain(t *testing.T) {
	r, w := pipe(t)
	done := filepath.Join(t.TempDir(), "done")
	p := begin(t, Config{Stdout: w, StopSignal: "usr2", StopMain: true, Command: shell(
		`(until [ -e ` + done + ` ]; do sleep 0.01; done; exit 7) & worker=$!
		sleep 3600 &
		trap 'echo asked; wait $worker; echo the worker ended with $?; exit 3' USR2
		echo ready; wait $worker`)}, hour())
	if got := line(t, r); got != "ready" {
		t.Fatalf("said %q", got)
	}
	p.Stop(time.Hour)
	if got := line(t, r); got != "asked" {
		t.Fatalf("said %q", got)
	}
	if err := os.WriteFile(done, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := line(t, r); got != "the worker ended with 7" {
		t.Errorf("said %q", got)
	}
	if res, want := finish(t, p), (Result{Cause: CauseStopped, Code: 3}); res != want {
		t.Errorf("result = %+v, want %+v", res, want)
	}
}

func TestSignal(t *testing.T) {
	r, w := pipe(t)
	p := begin(t, Config{Stdout: w, Command: shell(`trap 'echo heard; exit 0' USR1; echo ready; while :; do sleep 0.01; done`)}, hour())
	if got := line(t, r); got != "ready" {
		t.Fatalf("said %q", got)
	}
	p.Signal(unix.SIGUSR1)
	if got := line(t, r); got != "heard" {
		t.Errorf("said %q", got)
	}
	finish(t, p)
}

// A command that goes into the background is told of, with whom it left.
func TestDaemon(t *testing.T) {
	for _, tt := range []struct {
		code int
		told bool
	}{{0, true}, {3, false}} {
		var log bytes.Buffer // read once the processes have ended
		p := begin(t, Config{Log: zerolog.New(&log), Command: shell(fmt.Sprintf(
			`setsid sleep 60 & until grep -q sleep /proc/$!/comm; do :; done; exit %d`, tt.code))}, hour())
		if res := finish(t, p); res.Cause != CauseExited || res.Code != tt.code {
			t.Errorf("result = %+v, want exit %d", res, tt.code)
		}
		if told := strings.Contains(log.String(), `"killed":["sleep (pid `) && strings.Contains(log.String(), "foreground"); told != tt.told {
			t.Errorf("exit %d, the log: %s", tt.code, &log)
		}
	}
}
