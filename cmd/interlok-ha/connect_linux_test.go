package main

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// A login session finds the instance of a service.
func TestFirstInUse(t *testing.T) {
	root := system.SocketDir(t)
	session, system := filepath.Join(root, "user"), filepath.Join(root, "interlok-ha")
	if got := firstInUse(session, system); got != session {
		t.Errorf("without an instance: %s, want %s", got, session)
	}
	for _, used := range []string{system, session} {
		if err := os.MkdirAll(filepath.Join(used, "orders"), 0o700); err != nil {
			t.Fatal(err)
		}
		l, err := net.Listen("unix", filepath.Join(used, "orders", "a.sock"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		if got := firstInUse(session, system); got != used {
			t.Errorf("with an instance in %s: %s", used, got)
		}
	}
}

// Who may not see another user's instance is told whom to ask as, be it that all is
// closed to him or the folder of the cluster.
func TestInstanceOfAnotherUser(t *testing.T) {
	t.Run("all", func(t *testing.T) { instanceOfAnotherUser(t, "") })
	t.Run("cluster", func(t *testing.T) { instanceOfAnotherUser(t, "orders") })
}

func instanceOfAnotherUser(t *testing.T, cluster string) {
	dir := system.SocketDir(t)
	closed := filepath.Join(dir, "interlok-ha")
	if err := errors.Join(os.Chmod(dir, 0o755), os.MkdirAll(filepath.Join(closed, cluster), 0o755), os.Chmod(filepath.Join(closed, cluster), 0)); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // and never unlocked: the thread ends with its rights
		if err := syscall.Setfsuid(65534); err != nil {
			t.Error(err)
		}
		if got := firstInUse("/nowhere", closed); got != closed {
			t.Errorf("looks in %s, want %s", got, closed)
		}
		_, err := (&app{environ: []string{"XDG_RUNTIME_DIR=" + filepath.Dir(closed)}}).client(&cobra.Command{})
		if e, ok := errors.AsType[*admin.Error](err); !ok || e.Kind != admin.KindNotReached || !strings.Contains(e.Mend, "another user") {
			t.Errorf("got %+v", err)
		}
	}()
	<-done
}
