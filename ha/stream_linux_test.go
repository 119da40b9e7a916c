package ha_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
)

// If the hand-over waited for the stop timeout, HandOver would fail the test.
func TestStreamsDoNotHoldUpAHandOver(t *testing.T) {
	t.Parallel()
	ended := make(chan bool, 1)
	cfg := ha.Config{Set: []string{"failover.workload.stop.timeout=300000"}}
	c := cluster(t, 2, cfg, func(i *hatest.Instance) {
		i.Mux.Handle("/", i.OnMaster(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).Flush()
			if r.Header.Get("Upgrade") != "" {
				<-t.Context().Done() // the handler of a WebSocket need not look at its context
				return
			}
			<-r.Context().Done()
			ended <- true
		})))
	})
	for _, header := range []http.Header{
		{"Accept": {"text/event-stream"}},
		{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}},
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.Slaves()[0].URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header = header
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = answer.Body.Close() })
	}
	c.HandOver()
	<-ended
}

func TestRequestAfterClose(t *testing.T) {
	t.Parallel()
	a := cluster(t, 1, ha.Config{}, nil).Master()
	must(t, a.Close())
	w := httptest.NewRecorder()
	a.OnMaster(http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "has left the cluster") {
		t.Errorf("the answer is %d %s", w.Code, w.Body)
	}
}
