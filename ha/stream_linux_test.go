package ha_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
)

// If the hand-over waited for the stop timeout, HandOver would fail the test.
func TestStreamsDoNotHoldUpAHandOver(t *testing.T) {
	t.Parallel()
	ended := make(chan bool, 1)
	cfg := ha.Config{Lease: 2 * time.Second, Set: []string{"failover.workload.stop.timeout=300000"}}
	c := hatest.New(t, 2, cfg, func(i *hatest.Instance) {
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
