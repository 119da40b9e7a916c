package adminserver

import (
	"context"
	"encoding/json"
	"errors"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/apitest"
)

// fakeSteps takes steps until one whose name is in fail.
type fakeSteps struct {
	mu    sync.Mutex // guards the rest
	taken []admin.Step
	fail  map[string]error
	fence *admin.StepsFence
}

var _ Steps = (*fakeSteps)(nil)

func (f *fakeSteps) Report(ctx context.Context, steps []admin.Step) (a admin.StepsAnswer, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range steps {
		if s.Step == "slow" {
			<-ctx.Done()
			return a, ctx.Err()
		}
		if err := f.fail[s.Step]; err != nil {
			return a, err
		}
		f.taken = append(f.taken, s)
		a.Taken++
		if s.Step == "late" {
			a.Late++
		}
		if s.Fence {
			a.Fence = f.fence
		}
	}
	return a, nil
}

func postSteps(steps Steps, path, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	newAPI(Config{Node: newFakeNode(), Steps: steps}, nil).ServeHTTP(w, httptest.NewRequest("POST", path, strings.NewReader(body)))
	return w
}

const oneStep = `{"id":"m-1","kind":"service","step":"validate","phase":"started"}`

func TestSteps(t *testing.T) {
	for _, tt := range []struct {
		name, body, answer string
		want               []admin.Step
	}{
		{"one", oneStep, `{"taken":1,"late":0}`, []admin.Step{
			{ID: "m-1", Kind: admin.StepService, Step: "validate", Phase: admin.StepStarted},
		}},
		{"white space", " \n" + oneStep + "\n", `{"taken":1,"late":0}`, []admin.Step{
			{ID: "m-1", Kind: admin.StepService, Step: "validate", Phase: admin.StepStarted},
		}},
		{"none", "[]", `{"taken":0,"late":0}`, nil},
		{"several, every field", `[
			{"id":"m-\u00e9","kind":"workflow","step":"orders","instance":"2","phase":"started","payload":"AP8=","payloadEncoding":"base64"},
			{"phase":"started","fence":true,"step":"publish","kind":"producer","id":"m-é"},
			{"id":"m-é","kind":"producer","step":"publish","phase":"failed","error":"no\nroom","fence":false},
			{"id":"x","kind":"consumer","step":"late","phase":"completed"},
			{"id":"x","kind":"channel","step":"c","phase":"completed","error":"","payload":""}]`,
			`{"taken":5,"late":1,"fence":{"token":"00-aa","forMs":2300}}`,
			[]admin.Step{
				{
					ID:              "m-é",
					Kind:            admin.StepWorkflow,
					Step:            "orders",
					Instance:        "2",
					Phase:           admin.StepStarted,
					Payload:         "AP8=",
					PayloadEncoding: "base64",
				},
				{ID: "m-é", Kind: admin.StepProducer, Step: "publish", Phase: admin.StepStarted, Fence: true},
				{ID: "m-é", Kind: admin.StepProducer, Step: "publish", Phase: admin.StepFailed, Error: "no\nroom"},
				{ID: "x", Kind: admin.StepConsumer, Step: "late", Phase: admin.StepCompleted},
				{ID: "x", Kind: admin.StepChannel, Step: "c", Phase: admin.StepCompleted},
			}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := &fakeSteps{fence: &admin.StepsFence{Token: "00-aa", ForMs: 2300}}
			w := postSteps(f, "/v1/steps", tt.body)
			if got := strings.TrimSpace(w.Body.String()); w.Code != 200 || got != tt.answer {
				t.Errorf("%d %s, want %s", w.Code, got, tt.answer)
			}
			if !reflect.DeepEqual(f.taken, tt.want) {
				t.Errorf("taken\n%v, want\n%v", f.taken, tt.want)
			}
		})
	}
}

func TestHeaderMarksOnlyTheEndsOfWorkflowsAsQueued(t *testing.T) {
	r := httptest.NewRequest("POST", "/v1/steps", strings.NewReader(`[
		{"id":"m","kind":"workflow","step":"w","phase":"started"},
		{"id":"m","kind":"producer","step":"p","phase":"started"},
		{"id":"m","kind":"workflow","step":"w","phase":"completed"}]`))
	r.Header.Set("Interlok-Ends", "queued")
	f := new(fakeSteps)
	newAPI(Config{Node: newFakeNode(), Steps: f}, nil).ServeHTTP(httptest.NewRecorder(), r)

	if len(f.taken) != 3 || f.taken[0].IsQueued || f.taken[1].IsQueued || !f.taken[2].IsQueued {
		t.Errorf("the steps are %+v, want three of which only the last is queued", f.taken)
	}
}

// TestStepsRefused has bodies that make no sense: nothing of them is taken, and
// the error names the place.
func TestStepsRefused(t *testing.T) {
	with := func(more string) string { return strings.TrimSuffix(oneStep, "}") + "," + more + "}" }
	second := func(bad string) string { return "[" + oneStep + ",\n " + bad + "]" }
	started := `{"id":"m","kind":"producer","step":"p","phase":"completed"`
	for _, tt := range []struct {
		name, body string
		code       int
		says, mend string
	}{
		{"nothing", "", 400, "unexpected end", `such as {\"id\":\"m-1\"`},
		{"white space", " \n", 400, "unexpected end", ""},
		{"text", `"started"`, 400, "steps[0]: cannot unmarshal string", ""},
		{"null", `null`, 400, `steps[0]: kind is \"\"`, ""},
		{"no JSON", "[" + oneStep + ",\n  oops]", 400, "the body is no JSON: invalid character 'o'", ""},
		{"cut off", "[" + oneStep + ",\n{\"id\":", 400, "the body is no JSON: unexpected end", ""},
		{"array cut off", "[" + oneStep, 400, "the body is no JSON: unexpected end", ""},
		{"two objects", oneStep + "\n" + oneStep, 400, "the body is no JSON: invalid character '{' after top-level value", "an array"},
		{"bracket for brace", `{"id":"m"]`, 400, "the body is no JSON", ""},
		{"not UTF-8", with(`"error":"` + "\xff" + `"`), 400, "not UTF-8", "payloadEncoding"},
		{"array in array", second("[]"), 400, "steps[1]: cannot unmarshal array", ""},
		{"unknown field", second(with(`"stepp":"x"`)), 400, `steps[1]: the field \"stepp\" is unknown`,
			"known are: id, kind, step, instance, phase, error, fence, alone, once, payload, payloadEncoding, digest"},
		{"other letters", with(`"ID":"x"`), 400, `the field \"ID\" is unknown`, ""},
		{"twice", second(with(`"id":"x"`)), 400, `steps[1]: the field \"id\" is unknown, null, or given twice`, ""},
		{"twice with an escape", with(`"\u0069d":"x"`), 400, `the field \"id\" is unknown, null, or given twice`, ""},
		{"null for a flag", with(`"once": null `), 400, `the field \"once\" is unknown, null`, ""},
		{"several unknown fields", with(`"c":[],"a":{"id":1},"b":2`), 400, `the field \"a\" is unknown`, ""},
		{"number for text", second(`{"id":17}`), 400, "steps[1]: cannot unmarshal number into Go struct field Step.id", ""},
		{"null for text", `{"id":null}`, 400, `the field \"id\" is unknown, null`, ""},
		{"object for text", `{"id":{"id":"x"}}`, 400, "field Step.id of type string", ""},
		{"text for fence", with(`"fence":"yes"`), 400, "field Step.fence of type bool", ""},
		{"no kind", second(`{"id":"m","step":"s","phase":"started"}`), 400, `steps[1]: kind is \"\"`, "write one of: workflow, channel, consumer, service, producer"},
		{"bad kind", second(`{"id":"m","kind":"SERVICE","step":"s","phase":"started"}`), 400, `steps[1]: kind is \"SERVICE\"`, "service, producer"},
		{"no phase", `{"id":"m","kind":"service","step":"s"}`, 400, `phase is \"\"`, "started, completed, failed"},
		{"bad phase", `{"id":"m","kind":"service","step":"s","phase":"done"}`, 400, `phase is \"done\"`, "started, completed, failed"},
		{"no id", second(`{"kind":"service","step":"s","phase":"started"}`), 400, "steps[1]: id or step is missing", ""},
		{"empty id", `{"id":"","kind":"service","step":"s","phase":"started"}`, 400, "id or step is missing", ""},
		{"no step", `{"id":"m","kind":"service","phase":"started"}`, 400, "id or step is missing", ""},
		{"long id", second(`{"id":"` + strings.Repeat("x", 1025) + `","kind":"service","step":"s","phase":"started"}`), 413, "steps[1]: id, step or instance has more than 1024 bytes", ""},
		{"error without failure", with(`"error":"x"`), 400, `the field \"error\" is set although the step did not fail`, ""},
		{"fence of a service", with(`"fence":true`), 400, `the field \"fence\" can be set only at the start of a producer`, ""},
		{"digest of a service", with(`"digest":"ab"`), 400, `can be set only at the start of a producer`, ""},
		{
			"long digest", `{"id":"m","kind":"producer","step":"p","phase":"started","fence":true,"digest":"` +
				strings.Repeat("a", 65) + `"}`, 400, "digest has more than 64 bytes", "",
		},
		{"fence of an end", started + `,"fence":true}`, 400, `the field \"fence\" can be set only at the start of a producer`, ""},
		{"payload of a service", with(`"payload":"x"`), 400, `the field \"payload\" can be set only at the start of a workflow`, ""},
		{"bad encoding", `{"id":"m","kind":"workflow","step":"s","phase":"started","payload":"x","payloadEncoding":"hex"}`, 400, `the encoding \"hex\"`, "base64"},
		{"bad base64", `{"id":"m","kind":"workflow","step":"s","phase":"started","payload":"?","payloadEncoding":"base64"}`, 400, "is no base64", ""},
		{"too many", "[" + strings.Repeat(oneStep+",", maxSteps) + oneStep + "]", 413, "more than 1000 steps", "another request"},
		{"too large", `{"id":"m","kind":"workflow","step":"s","phase":"started","payload":"` + strings.Repeat("x", maxStepsBody) + `"}`, 413, "more than 1048576 bytes", ""},
		{"deep", strings.Repeat("[", 100_000), 400, "exceeded max depth", ""},
		{"deep in a step", second(`{"id":` + strings.Repeat("[", 5000) + strings.Repeat("]", 5000) + "}"), 400, "field Step.id of type string", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := &fakeSteps{}
			w := postSteps(f, "/v1/steps", tt.body)
			got := w.Body.String()
			if w.Code != tt.code || !strings.Contains(got, tt.says) || !strings.Contains(got, tt.mend) {
				t.Errorf("%d %s, want %d %s %s", w.Code, got, tt.code, tt.says, tt.mend)
			}
			if len(f.taken) > 0 {
				t.Errorf("%d were taken of a body that makes no sense", len(f.taken))
			}
		})
	}
}

// TestStepsFail has the instance take some and no more.
func TestStepsFail(t *testing.T) {
	body := `[` + oneStep + `,` + strings.Replace(oneStep, "validate", "bad", 1) + `,` + oneStep + `]`
	for _, tt := range []struct {
		kind  admin.Kind
		code  int
		retry string
	}{
		{admin.KindBusy, 429, "1"}, {admin.KindNotMaster, 409, ""}, {admin.KindFull, 503, "1"},
		{admin.KindNoReplica, 503, ""}, {admin.KindRefused, 409, ""}, {admin.KindTimeout, 504, ""},
	} {
		// A fence that took too long was cancelled by us, not by the end of the instance.
		f := &fakeSteps{
			fail: map[string]error{
				"bad": &admin.Error{Kind: tt.kind, Detail: "it is so", Mend: "do this", Err: context.Canceled},
			},
		}
		w := postSteps(f, "/v1/steps", body)
		var p admin.Problem
		if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil {
			t.Fatal(err)
		}
		if w.Code != tt.code || p.Status != tt.code || p.Kind != tt.kind || p.Taken == nil || *p.Taken != 1 || w.Header().Get("Retry-After") != tt.retry {
			t.Errorf("%s: %d, Retry-After %q, %s", tt.kind, w.Code, w.Header().Get("Retry-After"), w.Body)
		}
	}
	// The first one fails: 0 is said, not left out.
	f := &fakeSteps{fail: map[string]error{"validate": &admin.Error{Kind: admin.KindBusy, Detail: "x"}}}
	if w := postSteps(f, "/v1/steps", body); !strings.Contains(w.Body.String(), `"taken":0`) {
		t.Errorf("no taken in %s", w.Body)
	}
}

func TestStepsRoute(t *testing.T) {
	if w := postSteps(nil, "/v1/steps", oneStep); w.Code != 404 || !strings.Contains(w.Body.String(), "accepts no reports") {
		t.Errorf("without hooks: %d %s", w.Code, w.Body)
	}
	for path, says := range map[string]string{
		"/v1/steps?timeout=5":    "not known here",
		"/v1/steps?timeoutMs=0":  "a number from 1",
		"/v1/steps?timeoutMs=no": "a number from 1",
	} {
		if w := postSteps(&fakeSteps{}, path, oneStep); w.Code != 400 || !strings.Contains(w.Body.String(), says) {
			t.Errorf("%s: got %d %s, want 400 with %q", path, w.Code, w.Body, says)
		}
	}
	slow := strings.Replace(oneStep, "validate", "slow", 1)
	if w := postSteps(&fakeSteps{}, "/v1/steps?timeoutMs=1", slow); w.Code != 504 {
		t.Errorf("a fence that takes too long: %d %s", w.Code, w.Body)
	}
	w := httptest.NewRecorder()
	newAPI(Config{Node: newFakeNode(), Steps: &fakeSteps{}}, nil).ServeHTTP(w, httptest.NewRequest("GET", "/v1/steps", nil))
	if w.Code != 405 || w.Header().Get("Allow") != "POST" {
		t.Errorf("GET: %d, Allow %q", w.Code, w.Header().Get("Allow"))
	}
}

// TestClientReport goes through a real socket, there and back.
func TestClientReport(t *testing.T) {
	f := &fakeSteps{
		fence: &admin.StepsFence{Token: "00-aa", ForMs: 7},
		fail:  map[string]error{"bad": &admin.Error{Kind: admin.KindBusy, Detail: "no room", Mend: "wait"}},
	}
	path, _ := serve(t, newFakeNode(), func(s *Server) { s.cfg.Steps = f })
	c := adminclient.New(path)
	begun := admin.Step{ID: "m", Kind: admin.StepWorkflow, Step: "w", Phase: admin.StepStarted}
	begun.Payload, begun.PayloadEncoding = admin.EncodeKey("\xff\x00")
	plain := begun
	plain.Payload, plain.PayloadEncoding = admin.EncodeKey("text")
	publish := admin.Step{ID: "m", Kind: admin.StepProducer, Step: "p", Phase: admin.StepStarted, Fence: true}
	a, err := apitest.Report(t.Context(), c, time.Second, begun, plain, publish)
	if err != nil || a.Taken != 3 || a.Fence == nil || *a.Fence != *f.fence {
		t.Fatalf("Report = %+v, %v, want 3 steps taken and the fence %+v", a, err, *f.fence)
	}
	for i, want := range []string{"\xff\x00", "text", ""} {
		if p, err := f.taken[i].RawPayload(); err != nil || string(p) != want {
			t.Errorf("payload %d: %q %v, want %q", i, p, err, want)
		}
	}
	publish.Step, publish.Fence = "bad", false
	a, err = apitest.Report(t.Context(), c, 0, begun, publish, begun)
	e, _ := errors.AsType[*admin.Error](err)
	if a.Taken != 1 || e == nil || e.Kind != admin.KindBusy || e.Taken != 1 || e.Mend != "wait" {
		t.Errorf("Report = %+v, %#v, want 1 step taken, and KindBusy with the remedy", a, err)
	}
	if _, err := apitest.Report(t.Context(), c, 0); err != nil {
		t.Errorf("no steps: %v", err)
	}
}

func FuzzSteps(f *testing.F) {
	for _, s := range []string{oneStep, "[" + oneStep + "]", "", "{", `[{"id":`, `{"id":"m","kind":"producer","step":"p","phase":"started","fence":true}`, "7E999999999", `{"id":7E999999999}`} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		steps, err := parseSteps(b)
		if err != nil {
			if admin.KindOf(err) != admin.KindUsage && admin.KindOf(err) != admin.KindTooLarge {
				t.Fatalf("error = %v, want KindUsage or KindTooLarge", err)
			}
			return
		}
		// What was read is JSON to others too, and means the same there.
		var other any
		if err := json.Unmarshal(b, &other); err != nil {
			t.Fatalf("%q is no JSON: %v", b, err)
		}
		again, err := json.Marshal(append([]admin.Step{}, steps...))
		if err != nil {
			t.Fatal(err)
		}
		second, err := parseSteps(again)
		if err != nil || len(second) != len(steps) || len(steps) > 0 && !reflect.DeepEqual(steps, second) {
			t.Fatalf("parseSteps(%q) = %v, %v, want %v", again, second, err, steps)
		}
	})
}
