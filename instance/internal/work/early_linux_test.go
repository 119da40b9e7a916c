package work

import (
	"bytes"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// The keeper of a program with a function sends the notice when that program has died.
func TestEarlyKeeper(t *testing.T) {
	const child = "EARLY_KEEPER_TEST"
	id, secret := [16]byte{1, 2, 3}, [32]byte{4, 5, 6}
	if os.Getenv(child) != "" {
		s := &config.Settings{Election: config.Election{Delay: time.Second, Retries: 60}}
		listener := func() (*os.File, error) { return os.NewFile(3, "listener"), nil }
		cfg := &Config{Settings: s, ID: id, Secret: secret, Listener: listener, Lock: os.Stdin}
		cfg.Note = workload.NewNote()
		if _, err := startEarlyKeeper(cfg); err != nil {
			t.Fatal(err)
		}
		cfg.Note.Set(7, 8)
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	file, err := listener.File()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	conn, err := net.Dial("tcp4", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^TestEarlyKeeper$")
	cmd.Env, cmd.ExtraFiles = []string{child + "=1"}, []*os.File{file}
	_ = cmd.Run() // it kills itself
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	notice, err := io.ReadAll(conn)
	start := slices.Concat([]byte("ILHO"), id[:], secret[:])
	note := []byte{7: 7, 15: 8}
	if len(notice) != 76 || !bytes.HasPrefix(notice, start) || !bytes.HasSuffix(notice, note) {
		t.Errorf("the notice is %x, %v; the program ended with %v", notice, err, cmd.ProcessState)
	}
}
