package node

import (
	"context"
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/release"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// A program that imports only this package has every driver.
func TestDrivers(t *testing.T) {
	for _, url := range []string{"postgres://u@localhost/d", "mysql://u@localhost/d", "etcd://localhost:2379"} {
		store, err := instance.OpenWitness(settings(t, "failover.quorum=2", "failover.witness="+url))
		if err != nil {
			t.Fatalf("%s: %v", url, err)
		}
		_ = store.Close()
	}
}

// The exit code of a command arrives as this package's ExitError.
func TestExitError(t *testing.T) {
	system.Bulky(t)
	if runtime.GOOS != "linux" {
		t.Skip("commands need Linux")
	}
	t.Setenv("GORACE", "atexit_sleep_ms=0") // otherwise the keeper lingers for a second, and counts as hanging
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s := settings(t, "failover.workload.restart=no")
	n, err := New(Config{
		Settings: s, Command: []string{"sh", "-c", "exit 7"}, Environ: os.Environ(),
		SocketPath: s.StateDir + "/a.sock",
	})
	if err != nil {
		t.Fatal(err)
	}
	err = n.Run(ctx)
	if e, ok := errors.AsType[*ExitError](err); !ok || e.Code != 7 || !strings.Contains(e.Error(), "7") {
		t.Errorf("Run returns %v, want an ExitError with the code 7", err)
	}
}

func TestStatusHasTheProgramsVersionOrElseTheModules(t *testing.T) {
	work := func(ctx context.Context, _ *Master) error {
		<-ctx.Done()
		return nil
	}

	for own, want := range map[string]string{"": release.Version, "7.1": "7.1"} {
		s := settings(t)
		n, err := Open(Config{Settings: s, Version: own, SocketPath: s.StateDir + "/a.sock"}, work)
		if err != nil {
			t.Fatal(err)
		}

		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- n.Run(ctx) }()
		select {
		case <-n.Ready():
		case err := <-ended:
			t.Fatalf("the instance has ended before it was ready: %v", err)
		}

		if got := n.Status().Instance.Version; got != want {
			t.Errorf("version = %q, want %q", got, want)
		}
		stop()
		<-ended
	}
}

func settings(t *testing.T, sets ...string) *config.Settings {
	t.Helper()
	dir := system.SocketDir(t)
	// A pause that is longer than the delay makes a starting instance begin to listen anew.
	s, err := config.Load(config.Source{Hostname: "a", Sets: append(sets, "failover.cluster=node", "failover.interface=lo",
		"failover.port=27131", "failover.delay=500", "failover.retries=3", "failover.state.dir="+dir)})
	if err != nil {
		t.Fatal(err)
	}
	return s
}
