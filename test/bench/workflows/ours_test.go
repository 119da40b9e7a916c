//go:build linux

package workflows

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// With this first argument, the test's binary is an instance. The other arguments are its settings.
const instanceArgument = "bench-instance"

const (
	voters = 3
	lease  = 3 * time.Second
)

// load is an order for an instance. Without sleepers, the instance idles for the time For.
type load struct {
	Callers  int
	For      time.Duration
	Profile  string // file for a CPU profile
	Sleepers int    // how many runs that sleep the callers start
	StepFile string // the input of one more such run; see sleeps
}

// result is the answer to a load.
type result struct {
	CPU time.Duration
}

// serve joins the cluster, and answers each load on standard input with its result.
func serve(settings []string) error {
	workflows := []flow.Definition{sleeps}
	cfg := ha.Config{Quorum: 2, Lease: lease, Workflows: workflows, Set: settings, Log: errorLog}
	if _, err := ha.Join(context.Background(), cfg); err != nil {
		return err
	}
	for loads := json.NewDecoder(os.Stdin); ; {
		var l load
		if err := loads.Decode(&l); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		r, err := profiled(l)
		if err = errors.Join(err, json.NewEncoder(os.Stdout).Encode(r)); err != nil {
			return err
		}
	}
}

// cpuTime returns the processor time that this process has used.
func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for wrong arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func answer(l load) (result, error) {
	if l.Sleepers > 0 {
		return result{}, l.startSleepers()
	}

	before := cpuTime()
	time.Sleep(l.For)
	return result{CPU: cpuTime() - before}, nil
}

func profiled(l load) (result, error) {
	if l.Profile == "" {
		return answer(l)
	}
	file, err := os.Create(l.Profile)
	if err == nil {
		err = pprof.StartCPUProfile(file)
	}
	if err != nil {
		return result{}, err
	}
	r, err := answer(l)
	pprof.StopCPUProfile()
	return r, errors.Join(err, file.Close())
}

// process is a child that answers loads with results.
type process struct {
	*os.Process
	loads   *json.Encoder
	results *json.Decoder
}

func (p *process) play(t *testing.T, l load) (r result) {
	if err := errors.Join(p.loads.Encode(l), p.results.Decode(&r)); err != nil {
		t.Fatalf("the process does not answer: %v", err)
	}
	return r
}

// instance is a process that runs serve.
type instance struct {
	*process
	api *adminclient.Client
}

type cluster []*instance

// startCluster starts three instances.
func startCluster(t *testing.T, settings ...string) (all cluster) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "ilha") // the paths of t.TempDir are too long for sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	port, cachePort := system.FreePort(t), system.FreePort(t)
	clusterName := fmt.Sprint("bench-", port)
	for i := range voters {
		name := fmt.Sprint("n", i)
		cmd := exec.Command(self, instanceArgument,
			"failover.cluster="+clusterName,
			"failover.name="+name,
			"failover.interface=lo",
			fmt.Sprint("failover.port=", port),
			fmt.Sprint("failover.cache.port=", cachePort),
			"failover.cache.commit=disk",
			"failover.state.dir="+filepath.Join(dir, name),
		)
		cmd.Args = append(cmd.Args, settings...)
		socket := filepath.Join(dir, "interlok-ha", clusterName, name+".sock")
		all = append(all, &instance{spawn(t, cmd, "XDG_RUNTIME_DIR="+dir), adminclient.New(socket)})
	}
	return all
}

// master waits until an instance commits on disk and has all others in sync.
func (c cluster) master(t *testing.T) (master *instance) {
	lab.Wait(t, "a master that commits on disk, with its slaves in sync", 2*time.Minute, func() bool {
		for _, i := range c {
			if i.leads(t.Context(), len(c)-1) {
				master = i
			}
		}
		return master != nil
	})
	return master
}

func (i *instance) leads(ctx context.Context, slaves int) bool {
	s, err := i.api.Status(ctx)
	if err != nil || s.Instance.State != admin.StateMaster {
		return false
	}
	return len(s.Cache.InSync) == slaves && s.Cache.Commit == "disk"
}

func spawn(t *testing.T, cmd *exec.Cmd, env ...string) *process {
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	return &process{cmd.Process, json.NewEncoder(in), json.NewDecoder(out)}
}
