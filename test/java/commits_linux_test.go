package java

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// runCommits runs a case of Commits.java to its end. The function accept plays the instance, and gets one report at a
// time. It returns the kind of the error with which to refuse the report, or "".
func runCommits(t *testing.T, dir, which string, accept func(admin.Step) string) {
	t.Helper()
	var mu sync.Mutex
	cmd := mockInstance(t, dir, which, func(r *http.Request, body string) (int, string) {
		if r.URL.Path != "/v1/steps" {
			return http.StatusOK, "{}"
		}
		if got := r.Header.Get("Interlok-Ends"); got != "queued" {
			t.Errorf("the header Interlok-Ends is %q, want queued", got)
		}

		var steps []admin.Step
		if err := json.Unmarshal([]byte(body), &steps); err != nil {
			t.Errorf("decode the reports %s: %v", body, err)
		}

		mu.Lock()
		defer mu.Unlock()
		for taken, step := range steps {
			if kind := accept(step); kind != "" {
				return http.StatusServiceUnavailable, fmt.Sprintf(`{"kind":%q,"taken":%d}`, kind, taken)
			}
		}
		return http.StatusOK, `{"fence":{"token":"t","forMs":1000}}`
	})

	cmd.Args[slices.Index(cmd.Args, "Limits")] = "Commits"
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("the adapter has ended with %v\n%s", err, out)
	}

	// A handler may still be running, if the adapter has not awaited its answer.
	mu.Lock()
	defer mu.Unlock()
	accept = func(admin.Step) string { return "not-master" }
}

func endsWorkflow(s admin.Step) bool {
	return s.Kind == admin.StepWorkflow && s.Phase != admin.StepStarted
}

// A master that has lost its quorum ends the adapter. A message that was not acknowledged by then is published again.
func TestSourceIsAcknowledgedWithoutWaitingForACommit(t *testing.T) {
	dir := t.TempDir()
	ends := map[string]int{}
	runCommits(t, dir, "acknowledge", func(s admin.Step) string {
		if !endsWorkflow(s) || s.Step == "unpublished" || strings.Contains(s.ID, "/split:") {
			return ""
		}

		// The answer takes until the message is acknowledged.
		deadline := time.Now().Add(5 * time.Second)
		for !confirmedIn(journal(t, dir))[s.Step] {
			if time.Now().After(deadline) {
				t.Errorf("%s: the acknowledgement waits for the answer", s.Step)
				return ""
			}
			time.Sleep(10 * time.Millisecond)
		}

		ends[s.Step]++
		return ""
	})

	want := map[string]int{"on-return": 1, "by-callback": 1, "by-interceptor": 1, "failed": 1}
	if !maps.Equal(ends, want) {
		t.Errorf("reported ends = %v, want %v", ends, want)
	}
}

// A full cache has room again later, whereas a message with too many steps would wait for ever.
func TestProducerWaitsForRoomInTheCache(t *testing.T) {
	dir := t.TempDir()
	var starts, fences int
	runCommits(t, dir, "full", func(s admin.Step) string {
		switch {
		case s.Kind == admin.StepWorkflow && s.Phase == admin.StepStarted:
			starts++
			if starts <= 3 {
				return "full"
			}
		case s.Fence && starts <= 3:
			return "refused"
		case s.Fence && s.Step == "excess":
			return "full"
		case s.Fence:
			fences++
		}
		return ""
	})

	if published := count(journal(t, dir), "published"); fences != 1 || published != 2 {
		t.Errorf("%d fences were granted for %d publishes, want 1 for 2", fences, published)
	}
}

// The instance answers nothing until many threads wait for a fence, so those have to share a request. It refuses the
// first try of every third fence, and no producer may publish after such an answer.
func TestManyProducersShareRequests(t *testing.T) {
	dir := t.TempDir()
	var mu sync.Mutex
	tries, granted := map[string]int{}, map[string]bool{}
	mostFences := 0

	cmd := mockInstance(t, dir, "crowd", func(_ *http.Request, body string) (int, string) {
		var steps []admin.Step
		_ = json.Unmarshal([]byte(body), &steps) // The other routes get no steps.
		for len(steps) > 0 && count(journal(t, dir), "crowded") == 0 && t.Context().Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}

		mu.Lock()
		defer mu.Unlock()
		mostFences = max(mostFences, strings.Count(body, `"fence"`))
		for taken, s := range steps {
			if !s.Fence {
				continue
			}

			isPublished := func(l line) bool { return l.what == "published" && l.where == s.Step }
			if slices.ContainsFunc(journal(t, dir), isPublished) {
				t.Errorf("%s has published before its fence was answered", s.Step)
			}

			tries[s.Step]++
			if tries[s.Step] == 1 && len(tries)%3 == 0 {
				return http.StatusServiceUnavailable, fmt.Sprintf(`{"kind":"no-replica","taken":%d}`, taken)
			}
			granted[s.Step] = true
		}
		return http.StatusOK, `{"fence":{"token":"t","forMs":1000}}`
	})

	cmd.Args[slices.Index(cmd.Args, "Limits")] = "Commits"
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("the adapter has ended with %v\n%s", err, out)
	}

	mu.Lock()
	defer mu.Unlock()
	if published := count(journal(t, dir), "published"); published != 40 || len(granted) != 40 {
		t.Errorf("%d fences were granted for %d publishes, want 40 for 40", len(granted), published)
	}
	if mostFences < 2 {
		t.Error("no request had several fences")
	}
}

// The instance takes only the reports of one message, until the adapter stalls. That message must not wait for others.
func TestFloodLeavesOutNoMessage(t *testing.T) {
	dir := t.TempDir()
	var hasStalled bool
	ended := map[string]int{}
	runCommits(t, dir, "flood", func(s admin.Step) string {
		hasStalled = hasStalled || count(journal(t, dir), "stalled") > 0
		if !hasStalled && !strings.HasPrefix(s.ID, "small/") {
			return "busy"
		}
		if endsWorkflow(s) {
			ended[s.Step]++
		}
		return ""
	})

	if ended["small"] != 1 || ended["many"] != 6000 {
		t.Errorf("reported ends = %v, want 1 of small and 6000 of many", ended)
	}
}

func TestCancelledMessageGoesToTheErrorHandler(t *testing.T) {
	dir := t.TempDir()
	command := adapter(t, "Commits", dir, "cancel")
	c := lab.New(t, "failover.delay=100", "failover.retries=20")
	c.Start("a", command...).WaitState(admin.StateMaster, soon)

	names := []string{"held!look", "split", "retried"}
	for _, name := range names {
		lab.Wait(t, name+" is in flight", soon, func() bool { return inFlight(t, c, "a")[name].InFlight })
		c.Do("messages", "cancel", inFlight(t, c, "a")[name].Key, "--cluster", c.Name, "--instance", "a")
	}
	touch(t, filepath.Join(dir, "release"))

	lab.Wait(t, "the error handler has all", soon, func() bool {
		return count(journal(t, dir), "stored") == len(names)
	})
	lab.Wait(t, "all are listed as cancelled", soon, func() bool {
		known := byName(entries(t, c, "a", "ls"))
		return !slices.ContainsFunc(names, func(name string) bool {
			return !known[name].Cancelled || known[name].InFlight
		})
	})
	if slices.ContainsFunc(journal(t, dir), func(l line) bool { return l.where == "unwanted" }) {
		t.Error("a cancelled message has reached its producer")
	}
}
