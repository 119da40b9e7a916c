package flow_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// rig is an instance, a program with workflows, and the receiver of its steps.
type rig struct {
	t       *testing.T
	dir     string
	command []string // nil: the workflows run in this process
	url     string
	engine  flowapi.Engine
	node    *instance.Node

	stopInstance func()
	stopProgram  func(syscall.Signal)

	mu      sync.Mutex // guards the fields below
	scripts map[string][]op
	replies map[string]func(n int) reply // by RUN/STEP; n counts its calls from 1
	calls   map[string][]call            // by run
	history []call                       // These are the calls of all runs in their order.
}

// newReceiver returns a rig that has no instance and no program yet.
func newReceiver(t *testing.T, command []string) *rig {
	t.Helper()
	dir := system.SocketDir(t)
	r := &rig{t: t, dir: dir, command: command}
	r.scripts, r.replies, r.calls = map[string][]op{}, map[string]func(int) reply{}, map[string][]call{}
	server := httptest.NewServer(r)
	r.url = server.URL
	t.Cleanup(server.Close)
	return r
}

func newRig(t *testing.T, command []string) *rig {
	t.Helper()
	r := newReceiver(t, command)
	r.startInstance()
	r.startProgram()
	t.Cleanup(func() {
		r.stopProgram(syscall.SIGKILL)
		r.stopInstance()
	})
	return r
}

func (r *rig) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var c call
	_ = json.NewDecoder(req.Body).Decode(&c)
	r.mu.Lock()
	script, replyTo := r.scripts[c.Run], r.replies[c.Run+"/"+c.Step]
	n := 0
	if req.URL.Path == "/step" {
		r.calls[c.Run] = append(r.calls[c.Run], c)
		r.history = append(r.history, c)
		for _, earlier := range r.calls[c.Run] {
			if earlier.Step == c.Step {
				n++
			}
		}
	}
	r.mu.Unlock()
	switch {
	case n == 0:
		_ = json.NewEncoder(w).Encode(append([]op{}, script...))
	case replyTo == nil:
		_ = json.NewEncoder(w).Encode(reply{Result: c.Step})
	default:
		_ = json.NewEncoder(w).Encode(replyTo(n))
	}
}

func (r *rig) socket() string { return filepath.Join(r.dir, "a.sock") }

// startInstance starts the only instance of a cluster. Its lease outlasts the pauses of a busy machine.
func (r *rig) startInstance() {
	r.t.Helper()
	idle := func(ctx context.Context, _ *instance.Master) error { <-ctx.Done(); return nil }
	node, err := instance.Open(instance.Config{SocketPath: r.socket(), Set: []string{
		"failover.cluster=" + filepath.Base(r.dir), "failover.name=a", "failover.interface=lo",
		"failover.state.dir=" + r.dir + "/state", "failover.delay=600", "failover.quorum=1",
	}}, idle)
	if err != nil {
		r.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- node.Run(ctx) }()
	r.stopInstance = sync.OnceFunc(func() { cancel(); <-ended })
	<-node.Ready()
	r.node = node
	r.engine, _ = node.Flows()
}

// startProgram runs the program, and starts it again whenever it exits, until stopProgram is called.
func (r *rig) startProgram() {
	r.t.Helper()
	ctx, cancel := context.WithCancelCause(context.Background())
	var running sync.WaitGroup
	r.stopProgram = func(s syscall.Signal) { cancel(signalError{s}); running.Wait() }
	if r.command == nil {
		engine, leads := r.node.Flows()
		host, err := flow.NewHost(flow.HostConfig{Workflows: program(r.url), Engine: engine, Leads: leads})
		if err != nil {
			r.t.Fatal(err)
		}
		running.Go(func() {
			defer host.Close()
			term, end := context.WithCancel(context.Background())
			defer end()
			context.AfterFunc(ctx, func() {
				if signalOf(ctx) == syscall.SIGKILL {
					end()
				}
			})
			for ctx.Err() == nil {
				_ = host.Serve(ctx, term)
			}
		})
		return
	}
	running.Go(func() {
		for ctx.Err() == nil {
			cmd := exec.CommandContext(ctx, r.command[0], r.command[1:]...)
			cmd.Env = append(os.Environ(), "FLOW_TEST="+r.url, "INTERLOK_HA_SOCKET="+r.socket(),
				"PYTHONPATH=../clients/python/src", "PYTHONDONTWRITEBYTECODE=1")
			cmd.Stderr = r.t.Output()
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			cmd.Cancel = func() error { return cmd.Process.Signal(signalOf(ctx)) }
			_ = cmd.Run()
		}
	})
}

type signalError struct{ syscall.Signal }

func (s signalError) Error() string { return s.String() }

// signalOf returns the signal with which stopProgram has ended a context.
func signalOf(ctx context.Context) syscall.Signal {
	s, _ := errors.AsType[signalError](context.Cause(ctx))
	return s.Signal
}

// steps returns a script of plain steps.
func steps(names ...string) (script []op) {
	for _, name := range names {
		script = append(script, op{Step: name})
	}
	return script
}

// on sets what a step of a run does.
func (r *rig) on(run, step string, f func(n int) reply) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replies[run+"/"+step] = f
}

// hold makes the first call of a step wait. It returns functions that wait until it has begun, and that release it.
func (r *rig) hold(run, step string) (await, release func()) {
	begun, released := make(chan struct{}), make(chan struct{})
	r.on(run, step, func(n int) reply {
		if n == 1 {
			close(begun)
			select {
			case <-released:
			case <-r.t.Context().Done():
			}
		}
		return reply{Result: step}
	})
	return func() { <-begun }, func() { close(released) }
}

func (r *rig) setScript(id string, script []op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.scripts[id] = script
}

// start starts a run of the workflow "script" with the input ">".
func (r *rig) start(id string, script []op) {
	r.t.Helper()
	r.setScript(id, script)
	if err := r.engine.Start(r.t.Context(), flowapi.Run{Workflow: "script", ID: id, Input: []byte(`">"`)}); err != nil {
		r.t.Fatal(err)
	}
}

// outcome waits for a run, and returns its state, result and error as one text.
func (r *rig) outcome(workflow, id string) string {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Minute)
	defer cancel()
	o, err := r.engine.Wait(ctx, flowapi.Run{Workflow: workflow, ID: id})
	for err == nil && o.State == flowapi.Running && ctx.Err() == nil { // a wait over the socket ends earlier
		o, err = r.engine.Wait(ctx, flowapi.Run{Workflow: workflow, ID: id})
	}
	if err != nil {
		r.t.Fatal(err)
	}
	var result string
	_ = json.Unmarshal(o.Result, &result)
	return fmt.Sprintf("%s %s%s", o.State, result, o.Error)
}

// expect waits for a run, and checks a part of its outcome and the steps that have run, with their keys.
func (r *rig) expect(id, outcome, called string) {
	r.t.Helper()
	state, text, _ := strings.Cut(outcome, " ")
	if got := r.outcome("script", id); !strings.HasPrefix(got, state+" ") || !strings.Contains(got, text) {
		r.t.Errorf("%s: the outcome is %.300q, want %q", id, got, outcome)
	}
	if got := r.called(id); called != "" && got != called {
		r.t.Errorf("%s: the steps were %q, want %q", id, got, called)
	}
}

// called returns the keys with which the steps of a run were called, without the part that names the run.
func (r *rig) called(id string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var keys []string
	for _, c := range r.calls[id] {
		keys = append(keys, strings.TrimPrefix(c.Key, "script/"+id+"/"))
	}
	return strings.Join(keys, " ")
}

// until waits for a condition.
func (r *rig) until(what string, holds func() bool) {
	r.t.Helper()
	for began := time.Now(); !holds(); <-time.After(5 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			r.t.Fatal("waited in vain until " + what)
		}
	}
}
