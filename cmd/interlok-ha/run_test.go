//go:build unix

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
)

// A signal that comes again soon is the same one; a later one, or another, is
// the second.
func TestEchoOfSignal(t *testing.T) {
	for _, tt := range []struct {
		name string
		wait time.Duration // from the first
		next os.Signal
		want []string
	}{
		{"at once", 0, syscall.SIGTERM, []string{"first"}},
		{"soon", echoTime - 1, syscall.SIGTERM, []string{"first"}},
		{"later", echoTime, syscall.SIGTERM, []string{"first", "second"}},
		{"another", 0, syscall.SIGINT, []string{"first", "second"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got []string
				stop, quit := make(chan os.Signal), make(chan struct{})
				go new(app).handleSignals(stop, quit, nil, zerolog.Nop(),
					func() { got = append(got, "first") }, func() { got = append(got, "second") })
				stop <- syscall.SIGTERM
				synctest.Wait()
				time.Sleep(tt.wait)
				stop <- tt.next
				close(quit)
				synctest.Wait()
				if !slices.Equal(got, tt.want) {
					t.Errorf("called %q, want %q", got, tt.want)
				}
			})
		})
	}
}

// The words about a signal come after what it does.
func TestSignalBeforeWords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck := make(chan struct{})
		stop, quit := make(chan os.Signal), make(chan struct{})
		done := false
		go new(app).handleSignals(stop, quit, nil, zerolog.New(standing{stuck}), func() { done = true }, nil)
		stop <- syscall.SIGTERM
		synctest.Wait()
		if !done {
			t.Error("the log is waited for")
		}
		close(stuck)
		close(quit)
	})
}

// standing is a writer that takes nothing until its channel is closed.
type standing struct{ until chan struct{} }

func (s standing) Write(b []byte) (int, error) {
	<-s.until
	return len(b), nil
}

func TestMisplacedSetting(t *testing.T) {
	for command, want := range map[string]string{
		"":                                   "",
		"serve --set colour=red":             "",
		"serve failover.quorum=2":            "",
		"serve --set failover.quorum=2":      "failover.quorum=2",
		"serve -v --set=failover.name=a --x": "failover.name=a",
	} {
		if got := settingAmongArgs(strings.Fields(command)); got != want {
			t.Errorf("%q: %q, want %q", command, got, want)
		}
	}
}

// TestWarnOfDaemon: who has a daemon do the work is told what to do in its place, and nobody else
// is.
func TestWarnOfDaemon(t *testing.T) {
	script := filepath.Join(t.TempDir(), "start.sh")
	if err := os.WriteFile(script, []byte("#!/bin/sh\ncd /srv\nexec docker compose up\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ command, want string }{
		{"/usr/bin/systemctl start --wait app", "--unit"},
		{"sh -c systemctl restart app; sleep 9", "--unit"},
		{"docker run --rm app", "--cgroup-parent"},
		{"docker compose -f x.yml up", "--cgroup-parent"},
		{"docker-compose up", "--cgroup-parent"},
		{script, "--cgroup-parent"},
		{"sleep 1", ""},
		{"./docker-proxy run", ""},
		{"orders --name docker", ""},
		{"systemctl status app", ""},
		{"podman run app", ""},
	} {
		got := daemonWarning(strings.Fields(tt.command), false)
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: %q, want %q", tt.command, got, tt.want)
		}
	}
	if got := daemonWarning([]string{"docker", "run", "app"}, true); got != "" {
		t.Errorf("its cgroup is known, and yet: %s", got)
	}
}
