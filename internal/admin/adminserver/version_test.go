package adminserver

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/internal/release"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowclient"
)

// otherRelease plays an instance of another release.
type otherRelease struct {
	level    string // level is empty for a release that announces none.
	version  string // version is in the status, and in the header if there is a level.
	document string
	problem  error // problem is the answer to all requests except the greeting and the status.

	mu    sync.Mutex // mu guards paths.
	paths []string
}

func (o *otherRelease) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.paths = append(o.paths, r.URL.Path)

	if o.level != "" {
		w.Header().Set(stream.LevelHeader, o.level)
		w.Header().Set(stream.VersionHeader, o.version)
	}

	switch {
	case r.Header.Get(stream.LevelHeader) != strconv.Itoa(release.Level):
		apihttp.WriteProblem(w, errors.New("the request announces no level"))
	case r.URL.Path == stream.GreetingPath:
		fmt.Fprint(w, o.document)
	case r.URL.Path == "/v1/status":
		fmt.Fprintf(w, `{"instance": {"version": %q}}`, o.version)
	case o.problem != nil:
		apihttp.WriteProblem(w, o.problem)
	default:
		fmt.Fprint(w, "{}")
	}
}

func (o *otherRelease) requested() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.paths)
}

// callsTo returns two calls of the command line, each by its path.
func callsTo(t *testing.T, h http.Handler) map[string]func() error {
	client := clientOf(t, h)
	return map[string]func() error{
		"/v1/resume": func() error {
			_, err := client.Resume(t.Context())
			return err
		},
		admin.FlowStart: func() error {
			return flowclient.StartRun(t.Context(), client, flowapi.Run{Workflow: "w", ID: "1"})
		},
	}
}

func TestClientsSendNoWorkToAnInstanceThatIsTooOld(t *testing.T) {
	for version, instance := range map[string]*otherRelease{
		"before " + release.OldestVersion: {document: `{"openapi": "3"}`},
		"0.12.1":                          {level: "12", version: "0.12.1"},
	} {
		want := "the instance has interlok-ha " + version + ", which is too old"
		for path, call := range callsTo(t, instance) {
			if err := call(); admin.KindOf(err) != admin.KindRefused || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("%s: the error is %v, want a refusal with %q", path, err, want)
			}
			if slices.Contains(instance.requested(), path) {
				t.Errorf("%s was sent to an instance of %s", path, version)
			}
		}

		if _, err := clientOf(t, instance).Status(t.Context()); err != nil {
			t.Errorf("the status of %s cannot be read: %v", version, err)
		}
	}
}

func TestLibrarySendsNoWorkToAnInstanceOfTheLastRelease(t *testing.T) {
	instance := &otherRelease{level: strconv.Itoa(release.Level - 1), version: release.OldestVersion}
	engine := flowclient.New(clientOf(t, instance).Path())
	t.Cleanup(engine.CloseIdleConnections)

	err := engine.Start(t.Context(), flowapi.Run{Workflow: "w", ID: "1"})
	if !strings.Contains(fmt.Sprint(err), "upgrade the instances first") {
		t.Errorf("the error is %v, want one that says to upgrade the instances first", err)
	}
	if got := instance.requested(); !slices.Equal(got, []string{stream.GreetingPath}) {
		t.Errorf("the requests are %q, want only the greeting", got)
	}
}

func TestClientsGreetAnAcceptedInstanceOnce(t *testing.T) {
	for _, instance := range []*otherRelease{{level: strconv.Itoa(release.OldestLevel)}, {level: "99"}} {
		want := []string{stream.GreetingPath}
		for path, call := range callsTo(t, instance) {
			if err := errors.Join(call(), call()); err != nil {
				t.Errorf("level %q, %s: %v", instance.level, path, err)
			}
			want = append(want, path, path)
		}

		if got := instance.requested(); !slices.Equal(got, want) {
			t.Errorf("level %q: the requests are %q, want %q", instance.level, got, want)
		}
	}
}

func TestUnsupportedRequestNamesBothVersions(t *testing.T) {
	for _, tt := range []struct {
		level, detail, state string
		namesVersions        bool
	}{
		{strconv.Itoa(release.OldestLevel), "no such key", "", false},
		{strconv.Itoa(release.OldestLevel), "any text", admin.StateUnsupported, true},
		{strconv.Itoa(release.Level), "no such path: /v1/later", admin.StateUnsupported, false},
	} {
		problem := &admin.Error{Kind: admin.KindUnknown, Detail: tt.detail, State: tt.state}
		instance := &otherRelease{level: tt.level, version: "0.1.2", problem: problem}

		for path, call := range callsTo(t, instance) {
			err := call()
			hasBoth := strings.Contains(fmt.Sprint(err), "0.1.2, which lacks what this program of "+release.Version)
			if hasBoth != tt.namesVersions || (admin.KindOf(err) == admin.KindRefused) != tt.namesVersions {
				t.Errorf("%+v: %s fails with %v of the kind %q", tt, path, err, admin.KindOf(err))
			}
		}
	}
}

func TestInstanceRefusesOnlyProgramsThatAreSurelyTooOld(t *testing.T) {
	const (
		ofGo     = "POST " + admin.FlowWork + " HTTP/1.1\nHost: instance\nUser-Agent: interlok-ha-flow\n"
		ofPython = "POST " + admin.FlowWork + " HTTP/1.0\nHost: instance\n"
		ofSteps  = "POST /v1/steps HTTP/1.1\nHost: instance\n"
		status   = "GET /v1/status HTTP/1.1\nHost: instance\n"
		unknown  = "before " + release.OldestVersion
	)
	oldest := fmt.Sprintf("Interlok-Ha-Level: %d\n", release.OldestLevel)
	for request, version := range map[string]string{
		status:          "",
		status + oldest: "",
		status + "Interlok-Ha-Level: 12\nInterlok-Ha-Version: 0.12.1\n": "0.12.1",

		ofGo:                            unknown,
		ofPython:                        unknown,
		ofGo + oldest:                   "",
		ofPython + oldest:               "",
		ofPython + "User-Agent: curl\n": "",

		ofSteps: "",
		ofSteps + "Upgrade: interlok-ha-steps/1\n": unknown,
	} {
		r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(request + "\n")))
		if err != nil {
			t.Fatal(err)
		}

		w := httptest.NewRecorder()
		err = apihttp.AdmitProgram(w, r)
		isRefused := strings.HasPrefix(fmt.Sprint(err), "the program has interlok-ha "+version+", but the instance")
		if isRefused != (version != "") || (err != nil) != isRefused {
			t.Errorf("%q: the error is %v, want a refusal of the version %q", request, err, version)
		}
		if got := w.Header().Get(stream.LevelHeader); got != strconv.Itoa(release.Level) {
			t.Errorf("%q: the response has the level %q, want %d", request, got, release.Level)
		}
	}
}

func TestGreetingIsAnsweredWithoutTheDocument(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, stream.GreetingPath, nil)
	admin.AnnounceRelease(r.Header)
	w := httptest.NewRecorder()
	newAPI(Config{Node: newFakeNode()}, nil).ServeHTTP(w, r)

	if level := w.Header().Get(stream.LevelHeader); level == "" || w.Body.String() != "{}\n" {
		t.Errorf("the answer has the level %q and the body %.40q, want a level and an empty object", level, w.Body)
	}
}

func TestPythonAndJavaHaveTheValuesOfPackageRelease(t *testing.T) {
	for file, format := range map[string]string{
		"python/src/interlok_ha/_version.py":                 "\n%s = %#v\n",
		"java/src/com/adaptris/failover/plugin/Release.java": " %s = %#v;\n",
	} {
		source, err := os.ReadFile("../../../clients/" + file)
		if err != nil {
			t.Fatal(err)
		}

		for name, value := range map[string]any{
			"VERSION": release.Version,
			"LEVEL":   release.Level,
		} {
			if want := fmt.Sprintf(format, name, value); !strings.Contains(string(source), want) {
				t.Errorf("%s lacks %q", file, want)
			}
		}
	}
}
