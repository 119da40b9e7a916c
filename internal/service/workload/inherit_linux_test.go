package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// testHeir is a node that systemd gave sockets. Its command prints what it got. A check of
// it, which may leave others in the background, gets none.
func testHeir(command string) {
	check := shell("for fd in 4 6 8 15; do [ ! -e /proc/$$/fd/$fd ] || exit 1; done")
	if err := errors.Join(ForkElsewhere(), Once(context.Background(), check, os.Environ())); err != nil {
		panic(err)
	}
	own := append(os.Environ(), "LISTEN_FDS=2", "LISTEN_PID="+strconv.Itoa(os.Getpid()), "LISTEN_PIDFDID=1")
	cfg := Config{Command: shell(command), Env: own, Stdout: os.Stdout, Stderr: os.Stderr}
	p, err := startNow(cfg, Reign{Epoch: 1}, boottime.Now()+time.Hour)
	if err != nil {
		panic(err)
	}
	<-p.Done()
	os.Exit(p.Result().Code)
}

// What a node was started with reaches its command: files under their numbers, also
// those that the keeper has files of its own under; for systemd's sockets the
// process's own number; and the priority.
func TestCommandInherits(t *testing.T) {
	system.Test(t)
	r, w := pipe(t)
	var files []*os.File
	for _, text := range []string{"3", "4", "", "6", "", "8", "", "", "", "", "", "", "15"} {
		if text == "" {
			files = append(files, nil)
			continue
		}
		in, out := pipe(t)
		if _, err := out.WriteString(text + "\n"); err != nil {
			t.Fatal(err)
		}
		files = append(files, in)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("nice", "-n", "5", self, "test-heir", `
for fd in 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do
	if [ -e /proc/$$/fd/$fd ]; then read line </proc/$$/fd/$fd; echo "$fd has $line"; fi
done
[ "$LISTEN_PID" = $$ ] && echo "$LISTEN_FDS sockets ${LISTEN_PIDFDID-of mine}"
nice`)
	cmd.Env, cmd.ExtraFiles, cmd.Stdout, cmd.Stderr = os.Environ(), files, w, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: unix.SIGKILL}
	own, err := unix.SchedGetAttr(0, 0)
	if err != nil {
		t.Fatal(err)
	}
	err = cmd.Run()
	_ = w.Close()
	got, _ := io.ReadAll(r)
	want := fmt.Sprintf("3 has 3\n4 has 4\n6 has 6\n8 has 8\n15 has 15\n2 sockets of mine\n%d\n", min(own.Nice+5, 19))
	if err != nil || string(got) != want {
		t.Errorf("the command says %q, %v; want %q", got, err, want)
	}
}
