package report

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestNothingIsSentToAnInstanceThatDoesNotWorkWithTheProgram(t *testing.T) {
	for _, tt := range []struct {
		status         int
		greeting, want string
	}{
		{http.StatusOK, `{"openapi": "3"}`, "the instance has interlok-ha 0.12.0, but this program has"},
		{http.StatusConflict, `{"detail": "the program is too old"}`, "the program is too old"},
	} {
		socket := serveAll(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case GreetingPath:
				w.WriteHeader(tt.status)
				fmt.Fprint(w, tt.greeting)
			case "/v1/status":
				fmt.Fprint(w, `{"instance": {"version": "0.12.0"}}`)
			default:
				t.Errorf("the instance has received a request for %s", r.URL.Path)
			}
		})

		_, ofCalls := OpenCalls(socket)
		_, ofGet := Get(t.Context(), socket, "/v1/wait")
		ofReport := New(socket).Send(Event{ID: "m", Phase: Started})()
		for _, err := range []error{ofCalls, ofGet, ofReport} {
			if !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("the error is %v, want one with %q", err, tt.want)
			}
		}
	}
}
