package httphook_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// rehearsalLog rehearses a request whose handler runs one effect and then calls respond. It returns the log.
func rehearsalLog(t *testing.T, respond func(w http.ResponseWriter, run int)) string {
	t.Helper()
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	runs := 0
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		runs++
		_, _ = profiler.Effect(r.Context(), "store", "", func(context.Context, string) (int, error) { return 1, nil })
		respond(w, runs)
	})

	options := httphook.Options{Caller: func(*http.Request) string { return "ann" }}
	once := httphook.Middleware(profilertest.Rehearse(t).Workflow("logins"), options)
	request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", http.NoBody)
	request.Header.Set("Idempotency-Key", "l-1")
	once(handler).ServeHTTP(httptest.NewRecorder(), request)
	return logged.String()
}

func TestRehearsalComparesWhatIsNotStored(t *testing.T) {
	for name, respond := range map[string]func(http.ResponseWriter, int){
		"cookie": func(w http.ResponseWriter, run int) {
			w.Header().Set("Set-Cookie", fmt.Sprint("session=", run))
			w.WriteHeader(http.StatusNoContent)
		},
		"large body": func(w http.ResponseWriter, run int) {
			_, _ = fmt.Fprint(w, strings.Repeat("x", 1<<20), "session=", run)
		},
	} {
		if got := rehearsalLog(t, respond); !strings.Contains(got, `session=1", and is now`) {
			t.Errorf("%s: got the log %q, want the difference", name, got)
		}

		respondAlike := func(w http.ResponseWriter, _ int) { respond(w, 1) }
		if got := rehearsalLog(t, respondAlike); strings.Contains(got, "differs") {
			t.Errorf("%s: got the log %q for equal responses, want no difference", name, got)
		}
	}
}
