package commit

import (
	"context"
	"fmt"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/host/userdir"
)

// exitLate is the exit code of an instance whose work did not return in time. A freeze or a busy machine causes it.
const exitLate = 70

// machine is a host with a disk, on which one instance runs. Only call and status may be used by several goroutines.
type machine struct {
	t       *testing.T
	name    string
	host    int
	disk    *disk
	state   string // where the disk is mounted
	clients string // socket of the Service
	api     *adminclient.Client
	log     string
	command []string

	process *exec.Cmd     // nil while the machine is down
	ended   chan struct{} // closed when the process has ended
}

func newMachine(c *cluster, host int, set []string) *machine {
	name := fmt.Sprint("n", host)
	run := filepath.Join("/run", c.name, name)
	api, err := userdir.SocketPath("/run/interlok-ha", c.name, name)
	must(c.t, err)
	m := &machine{
		t:       c.t,
		name:    name,
		host:    host,
		disk:    newDisk(time.Duration(4+6*(host%3)) * time.Millisecond), // the disks lag behind each other
		state:   filepath.Join(run, "state"),
		clients: filepath.Join(run, "clients"),
		api:     adminclient.New(api),
		log:     filepath.Join(c.dir, name+".log"),
	}
	must(c.t, os.MkdirAll(m.state, 0o700))
	self, err := os.Executable()
	must(c.t, err)
	if host == 0 && c.firstProgram != "" {
		self = c.firstProgram
	}
	own := []string{"failover.cluster=" + c.name, "failover.name=" + name, "failover.state.dir=" + m.state}
	m.command = slices.Concat(c.network.inside(host), []string{self, instanceVerb, m.clients, api}, own, set)
	c.t.Cleanup(m.kill)
	return m
}

// start starts the instance, unless it runs already.
func (m *machine) start() {
	if m.up() {
		return
	}
	must(m.t, m.disk.mount(m.state))
	log, err := os.OpenFile(m.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(m.t, err)
	defer log.Close()
	cmd := exec.Command(m.command[0], m.command[1:]...)
	cmd.Env = []string{"XDG_RUNTIME_DIR=/run"}
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	must(m.t, cmd.Start())
	ended := make(chan struct{})
	m.process, m.ended = cmd, ended
	go func() {
		defer close(ended)
		_ = cmd.Wait() // reap checks the exit code
	}()
}

// up reports whether the instance's process exists.
func (m *machine) up() bool {
	if m.process == nil {
		return false
	}
	select {
	case <-m.ended:
		m.reap(exitLate)
		return false
	default:
		return true
	}
}

func (m *machine) signal(s syscall.Signal) {
	if m.process != nil {
		_ = m.process.Process.Signal(s) // the process may just have ended
	}
}

// reap waits until the process has ended with one of the exit codes, and unmounts its disk. A signal has the code -1.
func (m *machine) reap(codes ...int) {
	if m.process == nil {
		return
	}
	select {
	case <-m.ended:
	case <-time.After(patience):
		m.t.Errorf("%s has not ended after %v; its log has the goroutines", m.name, patience)
		m.signal(syscall.SIGQUIT)
		<-m.ended
	}
	if state := m.process.ProcessState; !slices.Contains(codes, state.ExitCode()) {
		m.t.Errorf("%s ended with %v", m.name, state)
	}
	m.process = nil
	must(m.t, syscall.Unmount(m.state, syscall.MNT_DETACH))
}

// kill ends the instance by SIGKILL. Its keeper then reports the death to the peers.
func (m *machine) kill() {
	m.signal(syscall.SIGKILL)
	m.reap(-1, exitLate)
}

// stop ends the instance gracefully. A process that has only just started dies of the signal.
func (m *machine) stop() {
	m.signal(syscall.SIGCONT)
	m.signal(syscall.SIGTERM)
	m.reap(0, -1, exitLate)
}

// call calls a method of the Service on a new connection.
func (m *machine) call(method string, args, reply any) error {
	client, err := rpc.Dial("unix", m.clients)
	if err != nil {
		return err
	}
	defer client.Close()
	return client.Call("Service."+method, args, reply)
}

// status returns the zero Status if the instance does not answer soon.
func (m *machine) status() admin.Status {
	ctx, cancel := context.WithTimeout(context.Background(), lease/2)
	defer cancel()
	s, _ := m.api.Status(ctx)
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
