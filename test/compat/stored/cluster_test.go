//go:build linux

package stored

import (
	"bufio"
	"crypto/rand"
	"encoding/base64"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// patience is how long any state may take to come about on a busy machine.
const patience = 2 * time.Minute

// programs are the paths of one release's programs.
type programs struct {
	instance string
	shop     string // the built testdata/shop
	python   string // the interpreter
	modules  string // the folder with the package interlok_ha and shop.py
}

// cluster is a cluster that is being recorded, or that has opened a recording.
type cluster struct {
	*lab.Cluster
	programs
	t        *testing.T
	settings []string
	key      string // the setting with the cluster key
	running  map[string]*lab.Instance
}

func newCluster(t *testing.T, p programs, settings ...string) *cluster {
	c := &cluster{Cluster: lab.New(t), programs: p, t: t, settings: settings, running: map[string]*lab.Instance{}}

	// The stored files belong to one name. Its own key keeps this cluster apart from the others with that name. In the
	// end lab kills the processes of a cluster by its name, so it gets its unique one back before that.
	unique := c.Name
	c.Name = "shop"
	c.key = "failover.key=" + base64.StdEncoding.EncodeToString([]byte(rand.Text() + rand.Text())[:32])
	t.Cleanup(func() { c.Name = unique })
	return c
}

// start starts an instance with further settings.
func (c *cluster) start(name string, settings ...string) *lab.Instance {
	c.t.Helper()
	return c.startCommand(name, nil, settings...)
}

func (c *cluster) startCommand(name string, command []string, settings ...string) *lab.Instance {
	c.t.Helper()
	c.running[name] = c.Run(lab.Run{
		Name:    name,
		Program: []string{c.instance, "run"},
		Set:     slices.Concat(c.settings, settings, []string{c.key}),
		Command: command,
	})
	return c.running[name]
}

// stop stops instances gracefully, one after the other.
func (c *cluster) stop(names ...string) {
	c.t.Helper()
	for _, name := range names {
		c.running[name].Signal(syscall.SIGTERM)
		c.running[name].Exit(patience)
		delete(c.running, name)
	}
}

// awaitSync waits until all running instances are in sync with a master, and returns its name.
func (c *cluster) awaitSync() string {
	c.t.Helper()
	master := c.Settled(patience)
	master.WaitStatus("all slaves in sync", patience, func(s admin.Status) bool {
		return s.Cache != nil && len(s.Cache.InSync) == len(c.running)-1 && !s.Instance.Starting
	})
	return master.Name
}

// command returns a subcommand for the named instance.
func (c *cluster) command(name string, args ...string) *exec.Cmd {
	return exec.CommandContext(c.t.Context(), c.instance, append(args, "--socket", c.Socket(name))...)
}

// do runs a subcommand for the named instance, and returns its standard output.
func (c *cluster) do(name string, args ...string) string {
	c.t.Helper()
	return output(c.t, c.command(name, args...))
}

// output runs a command that has to succeed, and returns its standard output.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr

	stdout, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, stdout, &stderr)
	}
	return string(stdout)
}

// A shop is a running program of testdata/shop.
type shop struct {
	*exec.Cmd
	input io.Closer
}

func (s shop) kill() {
	_ = s.Process.Kill() // It may have ended.
	_ = s.Wait()
}

// openShop starts a shop that uses the named instance, and waits until it is ready.
func (c *cluster) openShop(name string, argv ...string) shop {
	c.t.Helper()
	var log strings.Builder
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir = c.Dir
	cmd.Stderr = &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Env = append(os.Environ(), "INTERLOK_HA_SOCKET="+c.Socket(name), "CALLS="+c.callsFile(),
		"PYTHONPATH="+c.modules, "PYTHONUTF8=1")

	s := shop{cmd, must(cmd.StdinPipe())}
	stdout := must(cmd.StdoutPipe())
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		s.kill()
		if c.t.Failed() {
			c.t.Logf("log of %s:\n%s", argv[0], &log)
		}
	})

	timeout := time.AfterFunc(patience, func() { _ = cmd.Process.Kill() })
	defer timeout.Stop()
	if line, _ := bufio.NewReader(stdout).ReadString('\n'); line != "ready\n" {
		c.t.Fatalf("%s prints %q, want that it is ready", cmd, line)
	}
	return s
}

func (c *cluster) callsFile() string { return filepath.Join(c.Dir, "calls") }

// calls returns the calls that the shops have made, in their order. They have the kinds "ended" and "open".
func (c *cluster) calls() listing {
	c.t.Helper()
	if !exists(c.callsFile()) {
		return nil
	}
	return readListing(c.t, c.callsFile())
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
