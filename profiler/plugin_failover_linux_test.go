package profiler_test

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"path"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/report"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestFailoverHasSeenOnlyWhatIsDone(t *testing.T) {
	l, err := net.Listen("unix", filepath.Join(system.SocketDir(t), "s"))
	if err != nil {
		t.Fatal(err)
	}

	var committed atomic.Bool
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == report.GreetingPath {
			w.Header().Set(report.LevelHeader, r.Header.Get(report.LevelHeader))
			return
		}

		switch id := path.Base(r.URL.Path); {
		case r.Method == http.MethodPost:
			committed.Store(true)
			fmt.Fprint(w, `{"taken":1}`)
		case !committed.Swap(false):
			t.Errorf("%s is read before the reports so far are stored", id)
		case id == "unknown":
			http.Error(w, `{"kind":"unknown"}`, http.StatusNotFound)
		default:
			fmt.Fprintf(w, `{"message":{"state":%q}}`, id)
		}
	})}

	go func() { _ = server.Serve(l) }() // ends with ErrServerClosed
	defer server.Close()
	t.Setenv("INTERLOK_HA_SOCKET", l.Addr().String())
	plugins, err := profiler.Open("failover", profiler.PluginConfig{})
	if err != nil {
		t.Fatal(err)
	}

	for _, id := range []string{"done", "failed", "in-flight", "unknown"} {
		if got := plugins[0].(interface{ Seen(string) bool }).Seen(id); got != (id == "done") {
			t.Errorf("Seen is %v for a message that is %s", got, id)
		}
	}
}

func TestFailoverDoesNotOpenIfTheInstanceRefusesTheProgram(t *testing.T) {
	t.Setenv("INTERLOK_HA_SOCKET", socketThatAnswers(t, http.StatusConflict))
	if _, err := profiler.Open("failover", profiler.PluginConfig{}); !errors.As(err, new(report.VersionError)) {
		t.Errorf("Open returns %v, want the refusal of the greeting", err)
	}
}
