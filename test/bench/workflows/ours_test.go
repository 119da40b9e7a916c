//go:build linux

package workflows

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// With this first argument, the test's binary is an instance. The other arguments are its settings.
const instanceArgument = "bench-instance"

const voters = 3

var counts = flow.Define("counts", func(ctx context.Context, steps int) (int, error) {
	return count(steps, func(name string, fn func(context.Context) (int, error)) (int, error) {
		return flow.Step(ctx, name, fn)
	})
})

func runOurs(ctx context.Context, id string, steps int) (int, error) {
	if err := counts.Start(ctx, id, steps); err != nil {
		return 0, err
	}
	return counts.Wait(ctx, id)
}

// serve joins the cluster, and answers each load on standard input with its result.
func serve(settings []string) error {
	cfg := ha.Config{Quorum: 2, Workflows: []flow.Definition{counts}, Set: settings, Log: errorLog}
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

func profiled(l load) (result, error) {
	if l.Profile == "" {
		return l.apply(runOurs), nil
	}
	file, err := os.Create(l.Profile)
	if err == nil {
		err = pprof.StartCPUProfile(file)
	}
	if err != nil {
		return result{}, err
	}
	r := l.apply(runOurs)
	pprof.StopCPUProfile()
	return r, file.Close()
}

// instance is a child process that runs serve.
type instance struct {
	api     *admin.Client
	loads   *json.Encoder
	results *json.Decoder
}

// startOurs starts three instances. Each turn begins once a master commits on disk and has both slaves in sync.
func startOurs(t *testing.T) *contestant {
	dir, err := os.MkdirTemp("", "ilha") // the paths of t.TempDir are too long for sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	port, cachePort := freePort(t), freePort(t)
	cluster := fmt.Sprint("bench-", port)
	var all []*instance
	for i := range voters {
		name := fmt.Sprint("n", i)
		all = append(all, spawn(t, dir,
			"failover.cluster="+cluster,
			"failover.name="+name,
			"failover.interface=lo",
			fmt.Sprint("failover.port=", port),
			fmt.Sprint("failover.cache.port=", cachePort),
			"failover.cache.commit=disk",
			"failover.state.dir="+filepath.Join(dir, name),
		))
		all[i].api = admin.NewClient(filepath.Join(dir, "interlok-ha", cluster, name+".sock"))
	}
	return &contestant{name: "interlok-ha", turn: func(l load) (r result) {
		var master *instance
		lab.Wait(t, "a master that commits on disk, with two slaves in sync", 2*time.Minute, func() bool {
			for _, i := range all {
				if i.leads(t.Context()) {
					master = i
				}
			}
			return master != nil
		})
		if err := errors.Join(master.loads.Encode(l), master.results.Decode(&r)); err != nil {
			t.Fatal("the master does not answer:", err)
		}
		return r
	}}
}

func (i *instance) leads(ctx context.Context) bool {
	s, err := i.api.Status(ctx)
	if err != nil || s.Instance.State != admin.StateMaster {
		return false
	}
	return len(s.Cache.InSync) == voters-1 && s.Cache.Commit == "disk"
}

func spawn(t *testing.T, sockets string, settings ...string) *instance {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, append([]string{instanceArgument}, settings...)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "XDG_RUNTIME_DIR="+sockets), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	return &instance{loads: json.NewEncoder(in), results: json.NewDecoder(out)}
}

func freePort(t *testing.T) int {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().(*net.TCPAddr).Port
}
