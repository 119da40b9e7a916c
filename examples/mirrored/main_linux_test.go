package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

const nameVariable = "INTERLOK_HA_FAILOVER_NAME"

// TestMain makes the test's binary the example itself if it is started as an instance.
func TestMain(m *testing.M) {
	if os.Getenv(nameVariable) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// cluster has three running instances of the example, and what they have logged.
type cluster struct {
	t         *testing.T
	processes map[string]*os.Process
	lines     chan string // each line begins with the name of its instance
	log       string      // the lines that await has received
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{t: t, processes: map[string]*os.Process{}, lines: make(chan string, 1000)}
	dir := t.TempDir()
	port := system.FreePort(t)

	for _, name := range []string{"a", "b", "c"} {
		cmd := exec.Command(os.Args[0])
		cmd.Env = []string{
			nameVariable + "=" + name,
			"INTERLOK_HA_FAILOVER_STATE_DIR=" + filepath.Join(dir, name),
			fmt.Sprint("INTERLOK_HA_FAILOVER_PORT=", port),
			"XDG_RUNTIME_DIR=" + dir,
		}
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}

		output, err := cmd.StderrPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})

		c.processes[name] = cmd.Process
		go func() {
			for lines := bufio.NewScanner(output); lines.Scan(); {
				c.lines <- name + " " + lines.Text() + "\n"
			}
		}()
	}
	return c
}

// await waits until a line of the logs matches the pattern, and returns the pattern's groups.
func (c *cluster) await(pattern string) []string {
	c.t.Helper()
	wanted := regexp.MustCompile("(?m)^" + pattern + "$")
	timeout := time.After(time.Minute)

	for !wanted.MatchString(c.log) {
		select {
		case line := <-c.lines:
			c.log += line
		case <-timeout:
			c.t.Fatalf("the instances have logged\n%s\nwant a line that matches %q", c.log, pattern)
		}
	}
	return wanted.FindStringSubmatch(c.log)[1:]
}

func TestSuccessorGoesOnWithTheOrderInFlight(t *testing.T) {
	system.Test(t)
	runtime.LockOSThread() // the instances die with the thread that has started them
	defer runtime.UnlockOSThread()
	c := startCluster(t)

	first := c.await(`(\w) .* publishing o-2 with the key (.+)`)
	master, key := first[0], first[1]
	c.await(`.* FAILOVER_CACHE on this slave: o-1 is done .*`)
	c.await(`.* FAILOVER_CACHE on this slave: o-2 is in-flight at publish, attempt 1`)

	if err := c.processes[master].Kill(); err != nil {
		t.Fatal(err)
	}

	repeatedKey := c.await(`[^` + master + `] .* publishing o-2 with the key (.+)`)[0]
	if repeatedKey != key {
		t.Errorf("the successor has published o-2 with the key %q, want %q", repeatedKey, key)
	}

	c.await(`.* FAILOVER_CACHE on this slave: o-2 is in-flight at publish, attempt 2`)
	if got := strings.Count(c.log, "checking o-1\n"); got != 1 {
		t.Errorf("o-1 was handled %d times, want once:\n%s", got, c.log)
	}
}
