package flowserver

import (
	"context"
	"flag"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowline"
)

// maxRunWaits limits the concurrent requests that wait for the end of a run. Without the limit they could use up all
// connections, and the steps of those runs could not be reported.
const maxRunWaits = 128

// Routes returns the handlers of the POST requests under /v1/flow, by their paths. The route for reports has no
// concurrency limit, because reports that wait, for example for a commit, could fill the limit and block all others.
func Routes(cfg Config) map[string]apihttp.Handler {
	waits := apihttp.NewSemaphore(maxRunWaits, admin.KindBusy)
	return map[string]apihttp.Handler{
		admin.FlowStart:  cfg.Writes.Limit(cfg.route(flowline.Start)),
		admin.FlowSend:   cfg.Writes.Limit(cfg.route(flowline.Send)),
		admin.FlowWait:   waits.Limit(cfg.route(flowline.Wait)),
		admin.FlowWork:   cfg.withUpgrade(cfg.Streams.Limit(cfg.route(flowline.Work))),
		admin.FlowReport: cfg.route(flowline.Report),
		admin.FlowState:  cfg.Writes.Limit(cfg.route(flowline.State)),
		admin.FlowList:   cfg.route(flowline.List),
		admin.FlowCancel: cfg.Writes.Limit(cfg.route(flowline.Cancel)),
	}
}

// route returns the handler that carries out an operation.
func (cfg *Config) route(op flowline.Op) apihttp.Handler {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		timeout, body, err := apihttp.ReadWriteRequest(w, r, new(flag.FlagSet), flowline.MaxCall)
		if err != nil {
			return nil, err
		}

		c := callOf(r, body)
		switch op {
		case flowline.Work:
			return nil, cfg.streamTasks(w, r, c)
		case flowline.Report: // A report has no timeout.
			return operations[op](r.Context(), cfg, c)
		default:
			ctx, cancel := context.WithTimeout(r.Context(), timeout)
			defer cancel()
			return operations[op](ctx, cfg, c)
		}
	}
}

// callOf returns the call that a request stands for.
func callOf(r *http.Request, body []byte) call {
	return call{
		body:         body,
		compares:     r.Header.Get(flowapi.CompareHeader) == flowapi.CompareInput,
		defaultForm:  flowapi.FormGiven,
		wantsGivenUp: r.Header.Get(flowapi.TasksHeader) == flowapi.TaskGivenUp,
		ordered:      r.Header.Get(flowapi.OrderedHeader),
	}
}

// streamTasks sends the tasks of a program as the body of the response.
func (cfg *Config) streamTasks(w http.ResponseWriter, r *http.Request, c call) error {
	var out *apihttp.JSONStream
	c.sendTask = func(t flowapi.Task) error {
		if out == nil {
			out = apihttp.NewJSONStream(w, r)
		}
		if !out.Write(t.Type, t) || !out.Flush() {
			return context.Canceled
		}
		return nil
	}

	_, err := work(r.Context(), cfg, c)
	if out != nil { // The response has begun, so an error can no longer be sent.
		return nil
	}
	return err
}
