package flow_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/interlok-ha/interlok-ha/flow"
)

// This file is the program of the conformance tests in Go. It asks the test for the steps of each run, and for what
// each step does. testdata/program.py is the same in Python.

// op is a part of a workflow.
type op struct {
	Step     string
	Attempts int
	Else     string // the step that handles a permanent error
	SleepMs  int
	Parallel []op
	Series   []op
	Each     []op   // a branch for each
	Receive  string // a signal, with SleepMs as its timeout
	Child    bool
	Call     string // The run calls a child of the workflow "board" with this input.
	Spawn    string // It spawns such a child.
	Saga     bool   // The run calls a child of the workflow "saga".
	LimitMs  int    // the timeout of a step whose last error reaches the workflow
	Undoes   bool   // the step is a compensation
}

// call is one execution of a step, and reply is what the step does.
type (
	call  struct{ Run, Step, Key string }
	reply struct {
		Result, Error   string
		Permanent, Exit bool
		Quit            bool // ends the goroutine, or raises SystemExit
		PauseMs         int  // The error asks for this pause before the next try.
	}
)

func TestMain(m *testing.M) {
	if url := os.Getenv("FLOW_TEST"); url != "" {
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		err := flow.Run(ctx, program(url)...)
		if stop(); err != nil {
			log.Fatal(err)
		}
		return
	}
	m.Run()
}

var orderByInput = flow.OrderBy(func(text string) string { return text })

// program returns the workflows for the test at this URL.
func program(url string) []flow.Definition {
	p := player(url)
	script := func(ctx context.Context, text string) (string, error) {
		var ops []op
		if err := p.ask(ctx, "/script", call{Run: flow.ID(ctx)}, &ops); err != nil {
			return "", err
		}
		return p.playAll(ctx, text, ops)
	}
	scripts := flow.Define("script", script, flow.Backoff(time.Millisecond))
	sagas := flow.Define("saga", script, flow.ReturnCancelled())
	boards := flow.Define("board", script, flow.Backoff(time.Millisecond), orderByInput)
	ticks := flow.Define("tick", func(ctx context.Context, _ time.Time) (string, error) {
		return p.play(ctx, op{Step: "tick"})
	}, flow.Schedule("* * * * * *", "UTC"))
	relay := flow.Define("relay", func(ctx context.Context, text string) (string, error) {
		return flow.Step(ctx, "start", func(ctx context.Context) (string, error) {
			target := scripts
			if strings.HasPrefix(flow.ID(ctx), "board-") {
				target = boards
			}

			if err := target.Start(ctx, flow.ID(ctx), text); err != nil {
				return "", err
			}
			return target.Wait(ctx, flow.ID(ctx))
		})
	})
	return []flow.Definition{scripts, ticks, relay, sagas, boards}
}

// player is the URL of the test.
type player string

func (p player) ask(ctx context.Context, path string, c call, answer any) error {
	body, _ := json.Marshal(c)
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, string(p)+path, bytes.NewReader(body))
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(answer)
}

func (p player) playAll(ctx context.Context, text string, ops []op) (string, error) {
	for _, o := range ops {
		result, err := p.play(ctx, o)
		if err != nil {
			return "", err
		}
		text += result
	}
	return text, nil
}

func (p player) play(ctx context.Context, o op) (string, error) {
	result, err := p.try(ctx, o)
	if err != nil && o.Else != "" {
		return p.try(ctx, op{Step: o.Else, Undoes: true})
	}
	return result, err
}

func (p player) try(ctx context.Context, o op) (string, error) {
	switch {
	case len(o.Each) > 0:
		results, err := flow.Map(ctx, o.Each, 2, p.play)
		return strings.Join(results, ""), err
	case o.Receive != "":
		return flow.Signal[string](o.Receive).Receive(ctx, time.Duration(o.SleepMs)*time.Millisecond)
	case o.Child:
		return flow.Define[string, string]("script", nil).Call(ctx, "+")
	case o.Saga:
		return flow.Define[string, string]("saga", nil).Call(ctx, "+")
	case o.Call != "":
		return flow.Define[string, string]("board", nil, orderByInput).Call(ctx, o.Call)
	case o.Spawn != "":
		_, err := flow.Define[string, string]("board", nil, orderByInput).Spawn(ctx, o.Spawn)
		return "", err
	}
	if len(o.Series) > 0 {
		return p.playAll(ctx, "", o.Series)
	}
	if o.SleepMs > 0 {
		return "", flow.Sleep(ctx, time.Duration(o.SleepMs)*time.Millisecond)
	}
	if len(o.Parallel) > 0 {
		var parts errgroup.Group
		results := make([]string, len(o.Parallel))
		for i, part := range o.Parallel {
			parts.Go(func() (err error) {
				results[i], err = p.play(ctx, part)
				return err
			})
		}
		err := parts.Wait()
		return strings.Join(results, ""), err
	}
	var options []flow.StepOption
	if o.Attempts > 0 {
		options = append(options, flow.Attempts(o.Attempts))
	}
	if o.LimitMs > 0 {
		options = append(options, flow.Timeout(time.Duration(o.LimitMs)*time.Millisecond), flow.ReturnExhausted())
	}
	if o.Undoes {
		options = append(options, flow.Compensation())
	}
	return flow.Step(ctx, o.Step, func(ctx context.Context) (string, error) {
		var r reply
		err := p.ask(ctx, "/step", call{flow.ID(ctx), o.Step, flow.Key(ctx)}, &r)
		switch {
		case r.Exit:
			os.Exit(1)
		case r.Quit:
			runtime.Goexit()
		case r.Permanent:
			err = flow.Permanent(errors.New(r.Error))
		case r.PauseMs > 0:
			err = flow.RetryAfter(errors.New(r.Error), time.Duration(r.PauseMs)*time.Millisecond)
		case r.Error != "":
			err = errors.New(r.Error)
		}
		return r.Result, err
	}, options...)
}
