package install

import (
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

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestReadmeWithoutAClone gets the program with `go install` and the library with `go get`, and runs the README's
// handler and its three machines with them.
func TestReadmeWithoutAClone(t *testing.T) {
	system.Test(t)
	if !lab.Full() {
		t.Skip("it compiles the whole program again, and needs -full")
	}
	const module = "github.com/interlok-ha/interlok-ha"
	fromClone(t)
	dir := t.TempDir()
	t.Setenv("GOBIN", dir)
	t.Setenv("XDG_RUNTIME_DIR", filepath.Join(dir, "run"))
	commit := command(t, "", "git", "rev-parse", "HEAD") // "latest" would be the tag of the last release
	command(t, dir, "go", "install", module+"/cmd/interlok-ha@"+commit)

	write(t, filepath.Join(dir, "main.go"), read(t, "../../examples/shop/main.go"), 0o600)
	command(t, dir, "go", "mod", "init", "example.com/shop")
	command(t, dir, "go", "get", module+"@"+commit)
	command(t, dir, "go", "build", ".")

	t.Run("handler", func(t *testing.T) {
		address := system.FreeAddr(t)
		dev := exec.Command("./interlok-ha", "dev", "--", "./shop", address)
		dev.Dir = dir
		startLogged(t, dev, filepath.Join(dir, "dev.log"))

		order := find(t, read(t, "../../README.md"), `(?s)order\(\) {\n(.*?)}`)
		receipt := command(t, dir, "sh", "-c", strings.Replace(order, "127.0.0.1:8080", address, 1))
		if !strings.HasPrefix(receipt, "receipt-") {
			t.Errorf("the order got %q, want a receipt", receipt)
		}
	})
	example(t, dir)
}

// example runs the README's example of three machines in dir, with the interlok-ha that is there. Each machine has a
// folder, a name and a port of its own, and they meet on lo.
func example(t *testing.T, dir string) {
	t.Helper()
	runtime.LockOSThread() // children die with the thread that started them
	defer runtime.UnlockOSThread()

	readme := read(t, "../../README.md")
	write(t, filepath.Join(dir, "my-service"), "#!/bin/sh\necho \"$INTERLOK_HA_INSTANCE\" >>worked\nexec sleep 600\n", 0o700)

	environ := append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "XDG_RUNTIME_DIR="+filepath.Join(dir, "run"),
		"INTERLOK_HA_FAILOVER_DELAY=1s", "INTERLOK_HA_FAILOVER_RETRIES=5", // the processor may be too busy for less
		"INTERLOK_HA_FAILOVER_INTERFACE=lo", fmt.Sprint("INTERLOK_HA_FAILOVER_PORT=", system.FreePort(t)))
	shell := func(machine, line string) *exec.Cmd {
		cmd := exec.Command("sh", "-c", "exec "+line)
		cmd.Dir = dir
		cmd.Env = append(environ[:len(environ):len(environ)], "INTERLOK_HA_FAILOVER_NAME="+machine,
			"INTERLOK_HA_FAILOVER_STATE_DIR="+filepath.Join(dir, "state", machine))
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		return cmd
	}
	must := func(line string) string {
		said, err := shell("w", line).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, said)
		}
		return string(said)
	}
	first := find(t, readme, "(?m)^a# (interlok-ha init .*) -- /usr/local/bin/my-service$")
	must(first + " --dir a -- ./my-service >token")
	must(find(t, readme, "(?m)^b# (interlok-ha join) ") + " --dir b <token")
	must(find(t, readme, "(?m)^w# (interlok-ha join --witness)$") + " --dir w <token")

	// This machine is not among the README's peers, so the test leaves the permit that init leaves on a.
	if err := os.MkdirAll(filepath.Join(dir, "state", "a"), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "state", "a", "founder"), "", 0o600)

	nodes := map[string]*exec.Cmd{}
	start := func(machine, command string) {
		cmd := shell(machine, "interlok-ha run "+machine+"/bootstrap.properties "+
			"--set failover.peers= --set failover.cache.bind= "+command)
		startLogged(t, cmd, filepath.Join(dir, machine+".log"))
		nodes[machine] = cmd
	}
	start("a", "-- ./my-service")
	start("w", "")
	worked := func(want string) { // last; a busy master may have started it more than once
		t.Helper()
		for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
			got, _ := os.ReadFile(filepath.Join(dir, "worked"))
			if strings.HasSuffix(string(got), want) {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("the service ran on %q, want %q last", got, want)
			}
		}
	}
	worked("a\n")
	start("b", "-- ./my-service")

	// The output is the README's but for the numbers and the room they take. An ellipsis stands for further lines.
	numbers := regexp.MustCompile(`[0-9][0-9.:]*m?s?|[ -]+`)
	shape := func(s string) string { return numbers.ReplaceAllString(strings.TrimSpace(s), " ") }
	want := find(t, readme, `(?s)\$ interlok-ha status\n(.*?)`+"```")
	shown := regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(shape(want)), "…", ".*") + "$")
	// The master is killed next, so b has to be a voter by then.
	settled := regexp.MustCompile(`(?ms)3 of 3 votes heard.*^voters +\w, \w, \w$.*^ +b +slave +1 `)
	var got string
	matches := func() bool { return shown.MatchString(shape(got)) && settled.MatchString(got) }
	for end := time.Now().Add(time.Minute); !matches(); time.Sleep(time.Second) {
		if time.Now().After(end) {
			t.Fatalf("status is\n%s\nthe README has\n%s", got, want)
		}
		got = must("interlok-ha status --instance w")
	}

	if err := nodes["a"].Process.Kill(); err != nil {
		t.Fatal(err)
	}
	worked("b\n")
}

// find is the first group of the only place in text that matches.
func find(t *testing.T, text, pattern string) string {
	t.Helper()
	all := regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1)
	if len(all) != 1 {
		t.Fatalf("%d places of the README match %s", len(all), pattern)
	}
	return all[0][1]
}

func read(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func write(t *testing.T, file, text string, mode os.FileMode) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
}

// command runs a program in dir and returns what it printed.
func command(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// startLogged starts an instance, and ends it with the test. A failed test prints its log.
func startLogged(t *testing.T, cmd *exec.Cmd, name string) {
	t.Helper()
	log, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s:\n%s", filepath.Base(name), read(t, name))
		}
	})
}
