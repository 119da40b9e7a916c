package workload

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// testRefuse is a node with a socket from systemd. It refuses clients until its standard input
// ends, and answers the next one.
func testRefuse() {
	stop := RefuseClients([]string{"LISTEN_PID=" + strconv.Itoa(os.Getpid())})
	_, _ = io.Copy(io.Discard, os.Stdin)
	stop()
	fmt.Println("accepting")
	client, _, err := unix.Accept(3)
	if err == nil {
		_, err = unix.Write(client, []byte("hello"))
	}
	if err != nil {
		panic(err)
	}
	os.Exit(0)
}

func TestRefuseClients(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	socket, err := l.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	r, w := pipe(t)
	said, out := pipe(t)
	cmd := exec.Command("/proc/self/exe", "test-refuse")
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = r, out, os.Stderr, []*os.File{socket}
	if err := errors.Join(cmd.Start(), r.Close()); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	answer := func() string {
		c, err := net.DialTimeout("tcp", l.Addr().String(), patient)
		var text []byte
		if err == nil {
			defer func() { _ = c.Close() }()
			_ = c.SetDeadline(time.Now().Add(patient))
			text, err = io.ReadAll(c)
		}
		if errors.Is(err, unix.ECONNRESET) {
			return "reset"
		}
		return fmt.Sprint(string(text), err)
	}
	for range 3 {
		if got := answer(); got != "reset" {
			t.Fatalf("while nothing runs a client gets %q, want a reset", got)
		}
	}
	_ = w.Close()
	line(t, said)
	if got := answer(); got != "hello<nil>" {
		t.Errorf("once COMMAND may run a client gets %q", got)
	}
}
