package adminserver

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"net/http"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

// maxRunWaits limits the concurrent requests that wait for the end of a run. Without the limit they could use up all
// connections, and the steps of those runs could not be reported.
const maxRunWaits = 128

// flowRoutes returns the routes of workflows. The route for reports has no concurrency limit, because reports that
// wait, for example for a commit, could fill the limit and block all others.
func (a *api) flowRoutes() []route {
	return []route{
		{"POST", admin.FlowStart, a.waits.limit(flowHandler(a, a.startRun))},
		{"POST", admin.FlowSend, a.waits.limit(flowHandler(a, a.sendSignal))},
		{"POST", admin.FlowWait, newSemaphore(maxRunWaits, admin.KindBusy).limit(flowHandler(a, a.waitForRun))},
		{"POST", admin.FlowWork, a.streams.limit(flowHandler(a, a.work))},
		{"POST", admin.FlowReport, flowHandler(a, a.reportAttempt)},
		{"POST", admin.FlowState, a.waits.limit(consoleHandler(a, flowapi.Console.State))},
		{"POST", admin.FlowList, a.lists.limit(consoleHandler(a, flowapi.Console.List))},
		{"POST", admin.FlowCancel, a.waits.limit(consoleHandler(a, flowapi.Console.CancelOnce))},
	}
}

// flowCall is a request with its decoded body.
type flowCall[T any] struct {
	response http.ResponseWriter
	request  *http.Request
	ctx      context.Context // ends after the request's timeoutMs
	body     T
}

// flowHandler returns a handler that decodes the JSON body of a request into T, and calls serve with the request's
// timeout.
func flowHandler[T any](a *api, serve func(flowCall[T]) (any, error)) handler {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		if a.Flows == nil {
			return nil, noWorkflows()
		}

		timeout, b, err := readWriteRequest(w, r, new(flag.FlagSet), maxStepsBody)
		if err != nil {
			return nil, err
		}

		c := flowCall[T]{response: w, request: r}
		dec := json.NewDecoder(bytes.NewReader(b))
		dec.DisallowUnknownFields()
		if err := dec.Decode(&c.body); err != nil {
			return nil, badBody(err)
		}

		// The decoder has checked the syntax up to the end of the first value.
		rest := bytes.TrimLeft(b[dec.InputOffset():], " \t\r\n")
		if len(rest) > 0 || !utf8.Valid(b) {
			return nil, admin.Usage("the body is not the JSON expected here: it must be one object, in UTF-8", "")
		}

		var cancel context.CancelFunc
		c.ctx, cancel = context.WithTimeout(r.Context(), timeout)
		defer cancel()
		return serve(c)
	}
}

func noWorkflows() error {
	return &admin.Error{Kind: admin.KindUnknown, Detail: "this instance runs no workflows"}
}

// consoleHandler returns the handler that calls a method of [flowapi.Console].
func consoleHandler[In, Out any](a *api, method func(flowapi.Console, context.Context, In) (Out, error)) handler {
	return flowHandler(a, func(c flowCall[In]) (any, error) {
		console, ok := a.Flows.(flowapi.Console)
		if !ok {
			return nil, noWorkflows()
		}
		return method(console, c.ctx, c.body)
	})
}

// startRequest is the body of a start. It distinguishes an empty order key, which is a mistake, from a missing one.
type startRequest struct {
	flowapi.Run
	GivenKey *string `json:"orderKey"`
}

func (a *api) startRun(c flowCall[startRequest]) (any, error) {
	if key := c.body.GivenKey; key != nil {
		if err := flowapi.CheckOrderKey(*key); err != nil {
			return nil, admin.Usage(err.Error(), "")
		}
		c.body.OrderKey = *key
	}

	c.body.Compare = c.request.Header.Get(flowapi.CompareHeader) == flowapi.CompareInput

	// An input without a form comes from outside, and has to be validated. The exception is the Python package, which
	// sends plain JSON without a form.
	if c.body.Form == "" && !isFromPythonPackage(c.request) {
		c.body.Form = flowapi.FormGiven
	}
	return flowapi.Run{Workflow: c.body.Workflow, ID: c.body.ID}, a.Flows.Start(c.ctx, c.body.Run)
}

// isFromPythonPackage reports whether a request has the protocol and the host that the Python package uses.
func isFromPythonPackage(r *http.Request) bool { return r.Proto == "HTTP/1.0" && r.Host == "instance" }

func (a *api) sendSignal(c flowCall[flowapi.Signal]) (any, error) {
	return flowapi.Run{Workflow: c.body.Workflow, ID: c.body.ID}, a.Flows.Send(c.ctx, c.body)
}

func (a *api) waitForRun(c flowCall[flowapi.Run]) (any, error) { return a.Flows.Wait(c.ctx, c.body) }

func (a *api) reportAttempt(c flowCall[flowapi.Report]) (any, error) {
	return a.Flows.Report(c.request.Context(), c.body)
}

// work streams tasks to a program. When the program disconnects, its attempts count as interrupted.
func (a *api) work(c flowCall[flowapi.Work]) (any, error) {
	var out *jsonStream
	c.body.WantsGivenUp = c.request.Header.Get(flowapi.TasksHeader) == flowapi.TaskGivenUp
	if err := c.body.MarkOrdered(c.request.Header.Get(flowapi.OrderedHeader)); err != nil {
		return nil, admin.Usage(err.Error(), "")
	}

	err := a.Flows.Work(c.request.Context(), c.body, func(t flowapi.Task) error {
		if out == nil {
			out = newJSONStream(c.response, c.request)
		}
		if !out.write(t.Type, t) || !out.flush() {
			return context.Canceled
		}
		return nil
	})

	if out != nil { // the stream has begun, so an error can no longer be sent
		return nil, nil
	}
	return nil, err
}
