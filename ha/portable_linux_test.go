package ha_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

var portable = flag.Bool("portable", false, "run TestPortable and TestPortableDemo, which compile this module once more")

// TestPortable runs the tests of package ha on Linux with the source files of the other systems: there is no
// keeper, and no clock or socket option that only Linux has. It takes the files of FreeBSD, which differ from
// those of macOS in the clock alone. Those of Windows do not compile here.
func TestPortable(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-vet=off", "-overlay", portableOverlay(t, "."), ".")
	cmd.Env = append(os.Environ(), "SYSTEM_TESTS=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// TestPortableDemo runs interlok-ha demo with the same files. It plays the demo to its end, and it ends the
// demo early in several ways, after which no instance may be left.
func TestPortableDemo(t *testing.T) {
	const pkg = "../cmd/interlok-ha"
	binary := filepath.Join(t.TempDir(), "interlok-ha")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-overlay", portableOverlay(t, pkg), "-o", binary, pkg).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for name, c := range map[string]struct {
		at     string // the signal is sent after the first line with this text
		signal syscall.Signal
		nohup  bool
	}{
		"to the end":                    {},
		"killed":                        {at: "--- 1.", signal: syscall.SIGKILL},
		"killed during the freeze":      {at: "frozen with SIGSTOP", signal: syscall.SIGKILL},
		"killed under nohup":            {at: "frozen with SIGSTOP", signal: syscall.SIGKILL, nohup: true},
		"interrupted during the freeze": {at: "frozen with SIGSTOP", signal: syscall.SIGINT},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			args := []string{binary, "demo"}
			if c.nohup {
				args = append([]string{"nohup"}, args...)
			}
			cmd := exec.CommandContext(ctx, args[0], args[1:]...)
			cmd.Env = append(os.Environ(), "TMPDIR="+system.SocketDir(t))
			cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
			out, err := cmd.StdoutPipe()
			if cmd.Stderr = cmd.Stdout; err == nil {
				err = cmd.Start()
			}
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				for pid := range running(binary) {
					_ = syscall.Kill(pid, syscall.SIGKILL)
				}
			}()
			story, sent := "", false
			for in := bufio.NewScanner(out); in.Scan(); {
				story += in.Text() + "\n"
				if c.at == "" || sent || !strings.Contains(in.Text(), c.at) {
					continue
				}
				if strings.Contains(c.at, "SIGSTOP") {
					until(t, "a frozen instance", func() bool { return slices.Contains(slices.Collect(maps.Values(running(binary))), "T") })
				}
				sent = cmd.Process.Signal(c.signal) == nil
			}
			err = cmd.Wait()
			if c.at != "" && !sent || c.at == "" && (err != nil || strings.Count(story, "has no keeper") != 2) {
				t.Errorf("the demo ended with %v:\n%s", err, story)
			}
			until(t, "the end of all instances", func() bool { return len(running(binary)) == 0 })
		})
	}
}

// running returns the state of each process that runs a binary, by process id. T means stopped.
func running(binary string) map[int]string {
	states := map[int]string{}
	links, _ := filepath.Glob("/proc/[0-9]*/exe")
	for _, link := range links {
		if target, _ := os.Readlink(link); target != binary {
			continue
		}
		var pid int
		var name, state string
		stat, _ := os.ReadFile(filepath.Join(filepath.Dir(link), "stat"))
		if _, err := fmt.Sscan(string(stat), &pid, &name, &state); err == nil {
			states[pid] = state
		}
	}
	return states
}

// until waits for a condition.
func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

// portableOverlay returns a file for go build -overlay, with which a package and those that it imports from
// this module consist of FreeBSD's files. It skips the test without -portable.
func portableOverlay(t *testing.T, pkg string) string {
	t.Helper()
	if !*portable {
		t.Skip("needs -portable")
	}
	dir, replace := t.TempDir(), map[string]string{}
	for _, name := range sources(t, pkg, "linux") {
		replace[name] = "" // left out, unless FreeBSD has it too
	}
	for i, name := range sources(t, pkg, "freebsd") {
		if _, both := replace[name]; both {
			delete(replace, name)
			continue
		}
		text, err := os.ReadFile(name)
		if err == nil {
			replace[name] = filepath.Join(dir, fmt.Sprint(i, ".go"))
			err = os.WriteFile(replace[name], bytes.Replace(text, []byte("//go:build"), []byte("//"), 1), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "overlay.json")
}

// sources returns the files of this module that a package consists of on a system.
func sources(t *testing.T, pkg, system string) []string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}`, pkg)
	cmd.Env = append(os.Environ(), "GOOS="+system)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' })
}
