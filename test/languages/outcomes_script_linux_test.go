package languages

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// This file is the program in Go that carries out the scripts of the table of outcomes. testdata/outcomes.js is the one
// for Node.js.

// scriptsCommand is the argument with which the test's program calls serveScripts.
const scriptsCommand = "scripts"

// script requests one delivery.
type script struct {
	Workflow string `json:"workflow"`
	ID       string `json:"id"`
	// Number counts the deliveries of a case from 1. An effect returns "NAME@NUMBER" by default.
	Number int    `json:"number"`
	Steps  []step `json:"steps"`
}

// step is something that a handler or an effect does. The functions below describe each action.
type step struct {
	Action string `json:"action"`
	Name   string `json:"name"`
	ID     string `json:"id,omitempty"`
	Size   int    `json:"size,omitempty"`
	Inside []step `json:"inside,omitempty"`

	// meanwhile is what the test does for the action "call".
	meanwhile func(*trial)
}

// effect calls an effect whose function runs the steps.
func effect(name string, inside ...step) step {
	return step{Action: "effect", Name: name, Inside: inside}
}

// inner delivers another message, whose handler runs the steps.
func inner(id string, inside ...step) step { return step{Action: "deliver", ID: id, Inside: inside} }

// fail and reject end the function with an ordinary and a permanent error.
func fail(text string) step   { return step{Action: "fail", Name: text} }
func reject(text string) step { return step{Action: "reject", Name: text} }

// ignore drops the error of the steps.
func ignore(inside ...step) step { return step{Action: "ignore", Inside: inside} }

// join runs all steps, and fails with their joined errors.
func join(inside ...step) step { return step{Action: "join", Inside: inside} }

// forgotten begins an effect that is still running when the handler returns.
func forgotten(name string) step {
	return step{Action: "detach", Inside: []step{effect(name, step{Action: "outlast"})}}
}

// later runs the steps after the delivery has returned.
func later(inside ...step) step { return step{Action: "later", Inside: inside} }

// text lets an effect return a text of this size.
func text(size int) step { return step{Action: "text", Size: size} }

// meanwhile waits until the test has called f.
func meanwhile(f func(*trial)) step { return step{Action: "call", meanwhile: f} }

var (
	// unstorable lets an effect return a value that JSON would change.
	unstorable = step{Action: "unstorable"}
	// awaitAbort waits until an effect is interrupted, and fails with the reason.
	awaitAbort = step{Action: "awaitAbort"}
)

// result says what a delivery tells the source of its message.
type result string

const (
	done      result = "done"
	ordinary  result = "ordinary"
	permanent result = "permanent"
)

// report is the answer to a script.
type report struct {
	Result  result `json:"result"`
	Error   string `json:"error"`
	Handled bool   `json:"handled"`
	// Ran has the effects whose functions were called, and Got the results that the calls have returned.
	Ran []ranEffect `json:"ran"`
	Got []string    `json:"got"`
	// IsSignalled says that the program had got its stop signal when the delivery returned.
	IsSignalled bool `json:"isSignalled"`
}

type ranEffect struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	Key  string `json:"key"`
}

// serveScripts answers each script with its report, until the stop signal has come and all are answered.
func serveScripts() error {
	p, err := profiler.Connect(context.Background())
	if err != nil {
		return err
	}

	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	server := http.Server{Addr: "127.0.0.1:" + os.Getenv("PORT")}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		pl := &player{profiler: p, returned: make(chan struct{}), begun: make(chan struct{}, 1)}
		_ = json.NewDecoder(r.Body).Decode(&pl.script) // The test notices a wrong report.
		pl.play(running)
		_ = json.NewEncoder(w).Encode(pl.report)
	})
	go func() { _ = server.ListenAndServe() }()

	<-running.Done()
	return server.Shutdown(context.Background())
}

// player carries out one script.
type player struct {
	profiler *profiler.Profiler
	script   script
	report   report
	later    []step
	// returned is closed when the handler returns. begun receives a value when an effect's function has begun.
	returned, begun chan struct{}
	detached        sync.WaitGroup
}

func (p *player) play(running context.Context) {
	var handlerCtx context.Context
	err := p.profiler.Workflow(p.script.Workflow).Deliver(context.Background(), p.script.ID,
		func(ctx context.Context) error {
			defer close(p.returned)
			p.report.Handled = true
			handlerCtx = ctx
			_, err := p.runAll(ctx, p.script.Steps)
			return err
		})

	p.report.Result = done
	if err != nil {
		p.report.Result = ordinary
		p.report.Error = err.Error()
	}
	if profiler.IsPermanent(err) {
		p.report.Result = permanent
	}

	p.report.IsSignalled = running.Err() != nil
	p.detached.Wait()
	_, _ = p.runAll(handlerCtx, p.later)
}

// runAll runs the steps in order, and returns the value of the last one.
func (p *player) runAll(ctx context.Context, steps []step) (value string, err error) {
	for _, s := range steps {
		if value, err = p.run(ctx, s); err != nil {
			break
		}
	}
	return value, err
}

func (p *player) run(ctx context.Context, s step) (value string, err error) {
	switch s.Action {
	case "effect":
		return "", p.runEffect(ctx, s)
	case "deliver":
		return "", p.profiler.Workflow(p.script.Workflow).Deliver(ctx, s.ID, func(ctx context.Context) error {
			_, err := p.runAll(ctx, s.Inside)
			return err
		})
	case "fail":
		return "", errors.New(s.Name)
	case "reject":
		return "", profiler.Permanent(errors.New(s.Name))
	case "ignore":
		_, _ = p.runAll(ctx, s.Inside)
	case "join":
		for _, one := range s.Inside {
			_, failure := p.run(ctx, one)
			err = errors.Join(err, failure)
		}
	case "detach":
		p.detached.Go(func() { _, _ = p.runAll(ctx, s.Inside) })
		<-p.begun
	case "outlast":
		p.begun <- struct{}{}
		<-p.returned
		time.Sleep(200 * time.Millisecond) // The effect is slow.
	case "later":
		p.later = append(p.later, s.Inside...)
	case "text":
		return strings.Repeat("x", s.Size), nil
	case "unstorable":
		return "\xff", nil
	case "awaitAbort":
		<-ctx.Done()
		return "", context.Cause(ctx)
	case "call":
		response, err := http.Get(s.Name)
		if err != nil {
			return "", err
		}
		return "", response.Body.Close()
	}
	return "", err
}

func (p *player) runEffect(ctx context.Context, s step) error {
	got, err := profiler.Effect(ctx, s.Name, s.ID, func(ctx context.Context, key string) (string, error) {
		p.report.Ran = append(p.report.Ran, ranEffect{s.Name, s.ID, key})
		value, err := p.runAll(ctx, s.Inside)
		if value == "" {
			value = fmt.Sprint(s.Name, "@", p.script.Number)
		}
		return value, err
	})
	if err == nil {
		p.report.Got = append(p.report.Got, got)
	}
	return err
}
