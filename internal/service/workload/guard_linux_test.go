package workload

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// testNotify is an instance that runs a notification script, and then prints its own process id. The script can
// write to the instance's output as the file $OUT.
func testNotify(script string) {
	env := append(os.Environ(), fmt.Sprintf("OUT=/proc/%d/fd/1", os.Getpid()))
	if err := Notify(context.Background(), time.Hour, shell(script), env); err != nil {
		panic(err)
	}
	fmt.Println("pid", os.Getpid())
	time.Sleep(time.Minute)
	os.Exit(0)
}

func TestChildrenOfANotificationEndWithAKilledInstance(t *testing.T) {
	const agent = `sh -c 'echo pid $$ >$OUT; exec env -i sleep 60'`
	for _, tt := range []struct {
		name, script string
		processes    int
	}{
		{"the script waits for its child", agent + "; true", 1},
		{"the child is a daemon", "(setsid " + agent + " &); sleep 60", 1},
		{"the script has ended", agent + " &", 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r, w := pipe(t)
			instance := exec.CommandContext(t.Context(), ownProgram, "test-notify", tt.script)
			instance.Stdout = w
			if err := instance.Start(); err != nil {
				t.Fatal(err)
			}
			started := pids(t, r, tt.processes)

			_ = instance.Process.Kill()
			_ = instance.Wait()
			gone(t, started)
		})
	}
}

func TestNotificationReportsHowItHasEnded(t *testing.T) {
	for script, want := range map[string]string{
		"echo no route; exit 3": `exit status 3: "no route"`,
		"kill -TERM $$":         "signal: terminated",
		"kill -KILL $PPID":      errGuardLost.Error(),
	} {
		err := Notify(t.Context(), time.Hour, shell(script), os.Environ())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error of %q is %v, want %q", script, err, want)
		}
	}
}

func TestNotificationWithoutAnInterpreterLineDoesNotBlameItsGuard(t *testing.T) {
	script := filepath.Join(t.TempDir(), "notify")
	if err := os.WriteFile(script, []byte("true\n"), 0o700); err != nil {
		t.Fatal(err)
	}

	err := Notify(t.Context(), time.Hour, []string{script}, os.Environ())
	if want := "neither a program for this machine nor a script"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v, want %q", err, want)
	}
}

// A fence script may need sudo, which the flag no_new_privs would break.
func TestNotificationKeepsThePrivilegesOfItsInstance(t *testing.T) {
	const compare = `test "$(grep NoNewPrivs /proc/$$/status)" = "$(grep NoNewPrivs /proc/%d/status)"`
	script := fmt.Sprintf(compare, os.Getpid())
	if err := Notify(t.Context(), time.Hour, shell(script), os.Environ()); err != nil {
		t.Errorf("the script and its instance differ in no_new_privs: %v", err)
	}
}

// The init functions of a Go program may lock a file or listen on a port, and would fail in a second process.
func TestGuardDoesNotInitialiseTheProgram(t *testing.T) {
	if err := Notify(t.Context(), time.Hour, shell("true"), []string{failingInit + "=1"}); err != nil {
		t.Error(err)
	}
}

// failingInit is a variable that makes this program exit while it is initialised, before any init function runs.
const failingInit = "TEST_FAILING_INIT"

var _ = func() bool {
	if os.Getenv(failingInit) != "" {
		os.Exit(1)
	}
	return true
}()

func TestNotificationInheritsNothingFromItsGuard(t *testing.T) {
	const script = `test "$1|$2" = "|a b" && test -z "$_INTERLOK_HA_GUARD" && test ! -e /proc/$$/fd/3 && kill -USR1 $$`
	err := Notify(t.Context(), time.Hour, append(shell(script), "sh", "", "a b"), os.Environ())
	if want := "signal: user defined signal 1"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v, want %q", err, want)
	}
}
