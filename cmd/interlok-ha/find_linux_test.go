package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/internal/admin"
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

func TestOtherRoots(t *testing.T) {
	for _, tt := range []struct {
		runtimeDir, tempDir string
		want                []string
	}{
		{"", "/tmp", []string{"/run/user/7/interlok-ha"}},
		{"/run/user/7", "/tmp", []string{"/tmp/interlok-ha-7"}},
		{"/run/user/7", "/scratch", []string{"/scratch/interlok-ha-7", "/tmp/interlok-ha-7"}},
		{"/sandbox", "/tmp", nil},
	} {
		if got := otherRoots(tt.runtimeDir, 7, tt.tempDir); !slices.Equal(got, tt.want) {
			t.Errorf("with %q and %q the other places are %q, want %q", tt.runtimeDir, tt.tempDir, got, tt.want)
		}
	}
}

func TestLoginFindsTheInstanceOfACronJob(t *testing.T) {
	t.Setenv("TMPDIR", system.SocketDir(t))
	cluster := fmt.Sprint("cron-", os.Getpid())
	root := filepath.Join(os.TempDir(), fmt.Sprint("interlok-ha-", os.Geteuid()))
	folder := filepath.Join(root, cluster)
	socket := filepath.Join(folder, "a.sock")

	if err := os.MkdirAll(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	login := &app{environ: []string{"XDG_RUNTIME_DIR=/run/user/nobody"}}
	for _, tt := range []struct {
		root, folder os.FileMode
		want         string
	}{
		{0o700, 0o700, socket},
		{0o755, 0o700, socket},
		{0o777, 0o700, ""},
		{0o700, 0o750, ""},
	} {
		if err := errors.Join(os.Chmod(root, tt.root), os.Chmod(folder, tt.folder)); err != nil {
			t.Fatal(err)
		}
		if found, err := login.find(cluster, ""); found.Path != tt.want {
			t.Errorf("with the modes %v and %v it finds %q (%v), want %q", tt.root, tt.folder, found.Path, err, tt.want)
		}
	}
}
