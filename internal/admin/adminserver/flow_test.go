package adminserver

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowserver"
)

// fakeFlows agrees to everything. The conformance tests of package flow try the routes with the real engine.
type fakeFlows struct{}

func (f fakeFlows) Routes(writes, streams, lists *apihttp.Semaphore) map[string]apihttp.Handler {
	return flowserver.Routes(flowserver.Config{Engine: f, Writes: writes, Streams: streams, Lists: lists})
}

func (fakeFlows) Start(context.Context, flowapi.Run) error { return nil }

func (fakeFlows) Send(context.Context, flowapi.Signal) error { return nil }

func (fakeFlows) Wait(context.Context, flowapi.Run) (flowapi.Outcome, error) {
	return flowapi.Outcome{State: flowapi.Done, Result: []byte("[1]")}, nil
}

func (fakeFlows) Work(_ context.Context, _ flowapi.Work, send func(flowapi.Task) error) error {
	return send(flowapi.Task{Type: flowapi.TaskReady, Attempt: "a"})
}

func (fakeFlows) Report(context.Context, flowapi.Report) (flowapi.Answer, error) {
	return flowapi.Answer{Proceed: true, Key: "w/1/s#1"}, nil
}

func (fakeFlows) State(context.Context, flowapi.Run) (flowapi.RunState, error) {
	return flowapi.RunState{Steps: []flowapi.CompletedStep{{Name: "s", Result: []byte("1")}}}, nil
}

func (fakeFlows) List(context.Context, flowapi.RunQuery) (flowapi.RunList, error) {
	return flowapi.RunList{Runs: []flowapi.RunState{{ID: "1"}}}, nil
}

func (fakeFlows) CancelOnce(context.Context, flowapi.Run) (flowapi.Cancellation, error) {
	return flowapi.Cancellation{Cancelled: true}, nil
}

func TestFlowRequestIsOneObject(t *testing.T) {
	for body, want := range map[string]int{
		`{"id":"1"}` + " \t\r\n": http.StatusOK,
		`{"id":"1"}{}`:           http.StatusBadRequest,
		`{"id":"1"}]`:            http.StatusBadRequest,
		`{"input":[1,]}`:         http.StatusBadRequest,
		"{\"id\":\"\xff\"}":      http.StatusBadRequest,
	} {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodPost, admin.FlowStart, strings.NewReader(body))
		newAPI(Config{Node: newFakeNode(), Flows: fakeFlows{}}, nil).ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("the status for %q is %d, want %d", body, w.Code, want)
		}
	}
}
