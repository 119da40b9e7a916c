// Package flowserver serves the engine of durable workflows to programs. The libraries send their calls as the lines of
// a stream (stream.go), and other programs as requests to the routes under /v1/flow (routes.go). Both carry out the
// same operations (operations.go).
package flowserver

import (
	"cmp"
	"context"
	"time"
	"unicode/utf8"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowline"
)

// Config has what the routes of one listener need.
type Config struct {
	Engine flowapi.Engine
	// Writes and Streams limit the requests that hold a connection of the listener while they wait for a commit, or for
	// tasks. Lists limits the calls that read all runs. Each may be nil.
	Writes, Streams, Lists *apihttp.Semaphore
	Log                    zerolog.Logger

	// upgrades has a slot for each open stream.
	upgrades *apihttp.Semaphore
}

// call is a request to a route, or a line of a stream.
type call struct {
	body []byte

	// compares is the Compare of a start, and defaultForm is its Form if the body has none.
	compares    bool
	defaultForm string

	// mayNotLast says that a wait has to end after briefWait, because too many streams are open.
	mayNotLast bool

	// A call of work has these fields. ordered is a value of [flowapi.OrderedHeader].
	wantsGivenUp bool
	ordered      string
	sendTask     func(flowapi.Task) error
}

// operation carries out a call, and returns its answer.
type operation func(context.Context, *Config, call) (any, error)

var operations = map[flowline.Op]operation{
	flowline.Start:  start,
	flowline.Send:   send,
	flowline.Work:   work,
	flowline.Wait:   wait,
	flowline.Report: method(flowapi.Engine.Report),
	flowline.State:  method(flowapi.Console.State),
	flowline.List:   list,
	flowline.Cancel: method(flowapi.Console.CancelOnce),
}

// errNoWorkflows is the answer if the engine lacks the method for a call.
var errNoWorkflows = &admin.Error{Kind: admin.KindUnknown, Detail: "this instance runs no workflows"}

// decode decodes the body of a call.
func decode[T any](c call) (body T, _ error) {
	if !utf8.Valid(c.body) {
		return body, admin.Usage("the body is not the JSON expected here: it must be in UTF-8", "")
	}
	if err := flowline.DecodeCall(c.body, &body); err != nil {
		return body, apihttp.BadBody(err)
	}
	return body, nil
}

// method returns the operation that passes the body of a call to a method of the engine.
func method[Engine, In, Out any](f func(Engine, context.Context, In) (Out, error)) operation {
	return func(ctx context.Context, cfg *Config, c call) (any, error) {
		engine, ok := cfg.Engine.(Engine)
		if !ok {
			return nil, errNoWorkflows
		}

		in, err := decode[In](c)
		if err != nil {
			return nil, err
		}
		return f(engine, ctx, in)
	}
}

// briefWait limits a wait while too many streams are open. It is long enough to return a run that has ended.
const briefWait = 10 * time.Millisecond

func wait(ctx context.Context, cfg *Config, c call) (any, error) {
	if c.mayNotLast {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, briefWait)
		defer cancel()
	}

	answer, err := method(flowapi.Engine.Wait)(ctx, cfg, c)
	outcome, _ := answer.(flowapi.Outcome)
	if c.mayNotLast && outcome.State == flowapi.Running {
		return nil, &admin.Error{Kind: admin.KindBusy, Detail: "the run has not ended, and too many streams are open"}
	}
	return answer, err
}

func list(ctx context.Context, cfg *Config, c call) (any, error) {
	return cfg.Lists.Do(ctx, func() (any, error) { return method(flowapi.Console.List)(ctx, cfg, c) })
}

// startBody distinguishes an empty order key, which is a mistake, from a missing one.
type startBody struct {
	flowapi.Run
	GivenKey *string `json:"orderKey"`
}

func start(ctx context.Context, cfg *Config, c call) (any, error) {
	body, err := decode[startBody](c)
	if err != nil {
		return nil, err
	}

	run := body.Run
	run.Compare = c.compares
	run.Form = cmp.Or(run.Form, c.defaultForm)
	if key := body.GivenKey; key != nil {
		if err := admin.CheckOrderKey(*key); err != nil {
			return nil, admin.Usage(err.Error(), "")
		}
		run.OrderKey = *key
	}
	return flowapi.Run{Workflow: run.Workflow, ID: run.ID}, cfg.Engine.Start(ctx, run)
}

func send(ctx context.Context, cfg *Config, c call) (any, error) {
	signal, err := decode[flowapi.Signal](c)
	if err != nil {
		return nil, err
	}
	return flowapi.Run{Workflow: signal.Workflow, ID: signal.ID}, cfg.Engine.Send(ctx, signal)
}

// work sends tasks until ctx or the term ends. The attempts that have not ended by then count as interrupted.
func work(ctx context.Context, cfg *Config, c call) (any, error) {
	w, err := decode[flowapi.Work](c)
	if err != nil {
		return nil, err
	}

	w.WantsGivenUp = c.wantsGivenUp
	if err := w.MarkOrdered(c.ordered); err != nil {
		return nil, admin.Usage(err.Error(), "")
	}
	return struct{}{}, cfg.Engine.Work(ctx, w, c.sendTask)
}
