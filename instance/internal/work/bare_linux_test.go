package work

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"
)

// says is a log that passes on each line.
type says chan string

func (s says) Write(b []byte) (int, error) {
	s <- string(b)
	return len(b), nil
}

// A master without a command has a keeper as long as it is master, and no
// longer: neither the lock nor the port is held by one that is left behind.
func TestBareKeeper(t *testing.T) {
	cfg, store := testConfig(t)
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	cfg.Listener = listener.File
	cfg.Keeper = true
	cfg.Settings.Election.Delay = time.Second
	cfg.Settings.Election.Retries = 5
	lines := make(says, 64)
	cfg.Log = zerolog.New(lines)
	bare := mustNew(t, cfg)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); _ = bare.Run(ctx) }()
	defer func() { cancel(); <-ended }()

	hear := func(words string) {
		t.Helper()
		select {
		case line := <-lines:
			if !strings.Contains(line, words) {
				t.Fatalf("the log says %s want %q", line, words)
			}
		case <-time.After(20 * time.Second):
			t.Fatalf("the log does not say %q", words)
		}
	}
	bare.Open(1)
	hear("Keeper started")
	bare.Stop(false)
	hear("Keeper ended")
	bare.Stop(false)
	bare.Open(3)
	hear("Keeper started")
	w := bare.(*noWork)
	w.Post(func() { w.keeper.Load().Kill() }) // one that dies in a term is replaced
	hear("Keeper ended")
	hear("Keeper started")

	_ = listener.Close()
	_ = store.Close()
	lock, err := os.Open(filepath.Join(cfg.Settings.StateDir, "lock"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = lock.Close() }()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, unix.EWOULDBLOCK) {
		t.Errorf("lock while there is a keeper: %v, want EWOULDBLOCK", err)
	}
	if c, err := net.Dial("tcp4", listener.Addr().String()); err != nil {
		t.Errorf("dial while there is a keeper: %v", err)
	} else {
		_ = c.Close()
	}
	cancel()
	<-ended
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		t.Errorf("lock after the end: %v", err)
	}
	if _, err := net.Dial("tcp4", listener.Addr().String()); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("dial after the end: %v, want refused", err)
	}
}
