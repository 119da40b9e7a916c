package java

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// TestStopWaitsForOpenMessages stops pooling workflows, and all kinds of consumers except the folder consumer.
// MessageStop.java has the cases. The expected counts assume that an FTP server begins with 20 files, and that a
// pooling workflow has two workers.
func TestStopWaitsForOpenMessages(t *testing.T) {
	want := map[string]string{
		"ftp":            "1 finished, 0 stored, 19 left, first file-2",
		"download":       "1 finished, 0 stored, 19 left, first file-2",
		"hook":           "1 finished, 0 stored, 19 left, first file-2",
		"mail":           "1 finished, 0 stored, 1 confirmed",
		"pool":           "3 finished, 0 stored, 17 left, first file-4",
		"pool-of-3":      "3 finished, 0 stored, 17 left, first file-4",
		"jms":            "3 finished, 0 stored, 0 too late to confirm",
		"jms-workflow":   "3 finished, 0 stored",
		"file-asks":      "1 finished, 0 stored, 1 polled later",
		"jms-asks":       "3 finished, 0 stored, 1 polled later",
		"queue-asks":     "1 finished, 0 stored, 1 polled later",
		"two-triggers":   "1 finished, 0 stored, 0 polled later",
		"on-connection":  "1 finished, 0 stored, connection stops",
		"jetty":          "2 finished, 0 stored, statuses 200 503 200",
		"embedded":       "2 finished, 0 stored, statuses 200 503 200",
		"async":          "1 finished, 0 stored, status 0",
		"own-request":    "1 finished, 0 stored, status 0",
		"restarted":      "0 finished, 3 stored",
		"trigger":        "0 finished, 1 stored",
		"forced":         "0 finished, 1 stored, 20 left, first file-1_wip",
		"forced-trigger": "0 finished, 1 stored",
	}
	wantInFlight := []string{"forced", "forced-trigger", "restarted"}

	var mu sync.Mutex
	var reports strings.Builder
	cmd := mockInstance(t, t.TempDir(), "", func(_ *http.Request, body string) (int, string) {
		mu.Lock()
		defer mu.Unlock()
		reports.WriteString(body)
		return http.StatusOK, "{}"
	})
	cmd.Args[slices.Index(cmd.Args, "Limits")] = "MessageStop"
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Error(err)
	}

	got := map[string]string{}
	for line := range strings.Lines(string(out)) {
		name, outcome, _ := strings.Cut(strings.TrimSpace(line), ": ")
		got[name] = outcome
	}
	for name := range want {
		if got[name] != want[name] {
			t.Errorf("%s: got %q, want %q", name, got[name], want[name])
		}
	}

	mu.Lock()
	defer mu.Unlock()
	if got := leftInDoubt(reports.String()); !slices.Equal(got, wantInFlight) {
		t.Errorf("messages of %q stay in flight, want %q", got, wantInFlight)
	}
}

// leftInDoubt searches the jar's reports for messages that were left in doubt, and returns their workflows. Such a
// message has a step named "error-handler?", but no report of its end. The jar reports that step if a message fails
// during a stop, because Interlok's error handler may have stored the message or sent it on.
func leftInDoubt(reports string) (workflows []string) {
	doubt := regexp.MustCompile(`"id":"(([^/"]+)/[^"]*)","kind":"producer","step":"error-handler\?"`)
	for _, match := range doubt.FindAllStringSubmatch(reports, -1) {
		id, workflow := match[1], match[2]
		if !strings.Contains(reports, `"`+id+`","kind":"workflow","step":"`+workflow+`","phase":"failed"`) {
			workflows = append(workflows, workflow)
		}
	}
	slices.Sort(workflows)
	return slices.Compact(workflows)
}
