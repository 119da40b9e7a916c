//go:build linux

package browser

import (
	"net/http"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestRepeats counts the messages of the hooks, and follows the link to those that were repeated.
func TestRepeats(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}
	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15")...)
	a := c.Run(lab.Run{Name: "a"})
	a.WaitState(admin.StateMaster, soon)
	const attempt = `{"id":"ID","kind":"workflow","step":"orders","phase":"started","once":false},
		{"id":"ID","kind":"producer","step":"ship","phase":"PHASE"},
		{"id":"ID","kind":"workflow","step":"orders","phase":"PHASE"}`
	for _, words := range []string{"o-1 completed", "o-2 failed", "o-2 completed", "o-3 failed"} {
		id, phase, _ := strings.Cut(words, " ")
		body := strings.NewReader("[" + strings.NewReplacer("ID", id, "PHASE", phase).Replace(attempt) + "]")
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, url(t, a)+"/v1/steps", body)
		req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
		req.Close = true
		if resp, err := http.DefaultClient.Do(req); err != nil || resp.Body.Close() != nil || resp.StatusCode != 200 {
			t.Fatalf("%s: %v, %v", words, resp, err)
		}
	}

	p := startChromium(t).openView(url(t, a), "messages")
	p.see("workflows", "orders")
	p.see("found", "in doubt: ship")
	p.fits()
	p.picture("doubts")
	p.eval("at('repeated-link').click()")
	lab.Wait(t, "only the repeat is listed", soon, func() bool { return p.number("at('found').rows.length") == 1 })
	p.see("found", "repeated: ship")
	p.picture("repeats")
	if got := p.faults(url(t, a)); len(got) > 0 {
		t.Errorf("the page: %q", got)
	}
}
