package main

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestReadyWithLongLease: an instance that listens for longer than systemd waits for a start
// is reported as ready before that.
func TestReadyWithLongLease(t *testing.T) {
	socket := filepath.Join(system.SocketDir(t), "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	synctest.Test(t, func(t *testing.T) {
		began, b := time.Now(), make([]byte, 4096)
		go (&app{environ: []string{"NOTIFY_SOCKET=" + socket}}).notifySystemd(t.Context(), func() admin.Status {
			return admin.Status{Instance: admin.Instance{State: admin.StateListening}}
		})
		for {
			synctest.Wait()
			n, err := l.Read(b)
			if err != nil {
				t.Fatal(err)
			}
			if after := time.Since(began); strings.Contains(string(b[:n]), "READY=1") {
				if after < 10*time.Second || after > time.Minute {
					t.Errorf("ready after %v", after)
				}
				return
			} else if after > time.Minute {
				t.Fatal("not ready after a minute")
			}
			time.Sleep(time.Second)
		}
	})
}

func TestSystemdGetsNoFreeText(t *testing.T) {
	socket := filepath.Join(system.SocketDir(t), "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()

	reason := admin.Finding{Code: "paused", Text: "it pauses: cannot reach postgres://shop:secret@db"}
	status := admin.Status{Instance: admin.Instance{
		Role: admin.RoleSlave, State: admin.StateSlave,
		Barred: reason.Text, Unready: admin.ListOf([]admin.Finding{reason}),
	}}

	ctx, cancel := context.WithCancel(t.Context())
	cancel() // The first report is sent all the same.
	(&app{environ: []string{"NOTIFY_SOCKET=" + socket}}).notifySystemd(ctx, func() admin.Status { return status })

	b := make([]byte, 4096)
	n, err := l.Read(b)
	want := "WATCHDOG=1\nSTATUS=slave (not ready: paused); no master is known\nREADY=1"
	if got := string(b[:n]); err != nil || got != want {
		t.Errorf("systemd gets %q, %v; want %q", got, err, want)
	}
}
