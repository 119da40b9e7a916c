package languages

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowclient"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// planted is in each input, result and signal. It has too many digits to appear in a time or a key by chance.
const planted = "918273645091827"

const readerToken = "fedcba9876543210fedcba9876543210"

// reader calls the API of a master with the token that only reads.
type reader struct {
	t           *testing.T
	url, socket string
}

func startWithReader(t *testing.T) reader {
	tokenFile := func(token string) string {
		path := filepath.Join(t.TempDir(), "token")
		must(t, os.WriteFile(path, []byte(token), 0o600))
		return path
	}
	c := lab.New(t, append([]string{
		"failover.admin.listen=127.0.0.1:0",
		"failover.admin.token.file=" + tokenFile(strings.Repeat("0123abcd", 4)),
		"failover.admin.reader.token.file=" + tokenFile(readerToken),
	}, lease...)...)

	master := c.Start("a")
	master.WaitState(admin.StateMaster, patience)
	var line struct{ URL string }
	must(t, json.Unmarshal([]byte(master.WaitLog("The HTTP API listens", 1, patience).Raw), &line))
	return reader{t: t, url: line.URL, socket: c.Socket("a")}
}

// get returns an answer, and fails the test if that has the planted value.
func (r reader) get(path string) string {
	r.t.Helper()
	request, err := http.NewRequestWithContext(r.t.Context(), http.MethodGet, r.url+path, nil)
	must(r.t, err)
	request.Header.Set("Authorization", "Bearer "+readerToken)
	response, err := http.DefaultClient.Do(request)
	must(r.t, err)
	defer func() { _ = response.Body.Close() }()

	body, err := io.ReadAll(response.Body)
	must(r.t, err)
	if strings.Contains(string(body), planted) {
		r.t.Fatalf("the answer to %s has the planted value: %.2000s", path, body)
	}
	return string(body)
}

func (r reader) show(id string) string { return r.get("/v1/messages/show?id=" + url.QueryEscape(id)) }

// awaitError waits until a message is shown with an error that contains the text.
func (r reader) awaitError(id, text string) {
	r.t.Helper()
	lab.Wait(r.t, id+" has the error "+text, patience, func() bool { return strings.Contains(r.show(id), text) })
}

func TestReaderFindsNoValueInOurErrors(t *testing.T) {
	system.Test(t)
	r := startWithReader(t)
	t.Setenv("INTERLOK_HA_SOCKET", r.socket)

	var programs sync.WaitGroup
	t.Cleanup(programs.Wait)
	python := exec.CommandContext(t.Context(), "python3", "-B", "testdata/planted.py", planted)
	python.Env = append(os.Environ(), "PYTHONPATH=../../clients/python/src")
	programs.Go(func() { _ = python.Run() }) // The end of the test kills it.
	programs.Go(func() { _ = flow.Run(t.Context(), plantedWorkflows()...) })

	lab.Do(t, ".", "node", "testdata/planted.js", planted)
	r.awaitError("result-0", "JSON would change")
	changeTheTypeOfAResult(t)
	r.awaitError("changed", "does not fit")

	client := flowclient.New(r.socket)
	send := func(workflow, key string, value []byte) {
		signal := flowapi.Signal{Workflow: workflow, ID: "r", Name: "paid", Key: key, Value: value}
		must(t, client.Send(t.Context(), signal))
	}

	value := []byte(`{"amount":"x` + planted + `"}`)
	for workflow, text := range map[string]string{
		"python-input":  "does not fit",
		"python-step":   "cannot be stored",
		"python-result": "the limit is",
		"python-signal": "the misfit was skipped",
		"go-input":      "decoding has failed",
		"go-step":       "cannot be stored",
		"go-signal":     "decoding has failed",
	} {
		must(t, client.Start(t.Context(), flowapi.Run{Workflow: workflow, ID: "r", Input: value}))
		if strings.HasSuffix(workflow, "-signal") {
			send(workflow, "misfit", value)
		}
		if workflow == "python-signal" { // Python skips a signal that does not fit, and waits for another.
			send(workflow, "fitting", []byte(`{"amount":"1"}`))
		}
		r.awaitError("flow/"+workflow+"/r", text)
	}

	var list struct{ Messages []struct{ ID string } }
	must(t, json.Unmarshal([]byte(r.get("/v1/messages")), &list))
	for _, message := range list.Messages {
		r.show(message.ID)
	}
	r.get("/v1/status")
	r.get("/v1/history")
}

// plantedWorkflows returns a workflow for each error of package flow about a value.
func plantedWorkflows() []flow.Definition {
	type payout struct{ Amount time.Time }
	return []flow.Definition{
		flow.Define("go-input", func(context.Context, payout) (any, error) { return nil, nil }),
		flow.Define("go-step", func(ctx context.Context, _ any) (json.Number, error) {
			return flow.Step(ctx, "read", func(context.Context) (json.Number, error) { return "x" + planted, nil })
		}),
		flow.Define("go-signal", func(ctx context.Context, _ any) (payout, error) {
			return flow.Signal[payout]("paid").Receive(ctx, time.Hour)
		}),
	}
}

// changeTheTypeOfAResult plays two releases of a Go program. The second one passes our error on as a permanent one.
func changeTheTypeOfAResult(t *testing.T) {
	p, err := profiler.Connect(t.Context())
	must(t, err)

	_ = p.Workflow("go").Deliver(t.Context(), "changed", func(ctx context.Context) error {
		return errors.Join(effectWith(ctx, planted), errors.New("the carrier is down"))
	})
	_ = p.Workflow("go").Deliver(t.Context(), "changed", func(ctx context.Context) error {
		return profiler.Permanent(effectWith(ctx, time.Time{}))
	})
}

func effectWith[T any](ctx context.Context, result T) error {
	_, err := profiler.Effect(ctx, "read", "", func(context.Context, string) (T, error) { return result, nil })
	return err
}
