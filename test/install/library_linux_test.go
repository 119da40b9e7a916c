package install

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/manual"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestLibrary makes the program in docs/library.md with that page's commands in an empty folder, and
// runs three instances of it.
func TestLibrary(t *testing.T) {
	system.Test(t)
	runtime.LockOSThread() // children die with the thread that started them
	defer runtime.UnlockOSThread()
	dir, page := t.TempDir(), read(t, "../../docs/library.md")
	write(t, filepath.Join(dir, "main.go"), find(t, page, "(?s)```go\n(package main\n.*?)```"), 0o600)
	setUp := find(t, page, "(?s)```sh\n(go mod init .*?)```")
	t.Setenv("GOSUMDB", "off")
	command(t, dir, "sh", "-ec", strings.Replace(setUp, "$HOME/interlok-ha", manual.Root(t), 1))
	// In a workspace, Go can use the packages that it has already compiled for this clone.
	command(t, dir, "go", "work", "init", ".", manual.Root(t))
	command(t, dir, "go", "build", "-o", "shop", ".")

	port, addrs, programs := fmt.Sprint(system.FreePort(t)), map[string]string{}, map[string]*exec.Cmd{}
	for _, name := range []string{"a", "b", "c"} {
		addrs[name] = system.FreeAddr(t)
		cmd := exec.Command(filepath.Join(dir, "shop"), name, addrs[name])
		cmd.Env = append(os.Environ(), "XDG_RUNTIME_DIR="+filepath.Join(dir, "run"), "INTERLOK_HA_FAILOVER_STATE_DIR="+filepath.Join(dir, "state", name),
			"INTERLOK_HA_FAILOVER_INTERFACE=lo", "INTERLOK_HA_FAILOVER_PORT="+port, "INTERLOK_HA_FAILOVER_DELAY=100", "INTERLOK_HA_FAILOVER_QUORUM=2")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		startLogged(t, cmd, filepath.Join(dir, name+".log"))
		programs[name] = cmd
	}
	ask := func(name, method, value string) string {
		r, err := http.NewRequest(method, "http://"+addrs[name]+"/color", strings.NewReader(value))
		if err != nil {
			t.Fatal(err)
		}
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			return err.Error()
		}
		defer answer.Body.Close()
		body, _ := io.ReadAll(answer.Body)
		return fmt.Sprint(answer.StatusCode, " ", string(body))
	}
	// put changes the value by way of each instance in turn, and waits until all have it.
	put := func(value string) {
		for name := range programs {
			value += name
			lab.Wait(t, name+" takes "+value, time.Minute, func() bool { return ask(name, http.MethodPut, value) == "200 " })
			for other := range programs {
				lab.Wait(t, other+" has "+value, time.Minute, func() bool { return ask(other, http.MethodGet, "") == "200 "+value })
			}
		}
	}
	put("green ")
	master := ""
	lab.Wait(t, "a job runs", time.Minute, func() bool {
		for name := range programs {
			if strings.Contains(read(t, filepath.Join(dir, name+".log")), "on one instance at a time") {
				master = name
			}
		}
		return master != ""
	})
	if err := programs[master].Process.Kill(); err != nil {
		t.Fatal(err)
	}
	delete(programs, master)
	put("red ")
}
