package report

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// Even the first end of a program has its time, although the start was queued together with it.
func TestRequestsHaveTimesOnlyIfTheInstanceListsThem(t *testing.T) {
	for list, want := range map[string]bool{"": false, "tookUsual": false, "tookUs": true, "a, tookUs,b": true} {
		bodies := make(chan string, 2)
		r := New(serve(t, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			bodies <- string(body)
			w.Header().Set(FeaturesHeader, list)
			ok(w)
		}))
		r.Add(Event{ID: "m", Phase: Started})
		if err := r.Send(Event{ID: "m", Phase: Completed, Took: 599700 * time.Nanosecond})(); err != nil {
			t.Fatal(err)
		}
		<-bodies
		if end := <-bodies; strings.Contains(end, `"tookUs":600`) != want {
			t.Errorf("with the features %q, the end is %s", list, end)
		}
	}
}

func TestLinesHaveTimesOnlyIfTheInstanceListsThem(t *testing.T) {
	for want, offered := range map[string]features{"w": nil, "wt600": {FeatureTook}} {
		socket := t.Name() + want
		_, lines := farEnd(t, socket, time.Hour)
		mu.Lock()
		streams[socket].features = offered
		mu.Unlock()
		New(socket).Send(Event{ID: "m", Phase: Completed, Took: 600 * time.Microsecond})
		if line, err := lines.ReadString('\n'); !strings.HasPrefix(line, "1\t"+want+"\t") {
			t.Errorf("with the features %q, the line is %q, %v", offered, line, err)
		}
	}
}
