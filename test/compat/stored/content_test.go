//go:build linux

package stored

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// recordedContent has what the formula of a fingerprint treats specially: white space, an escape, members that are not
// sorted, and a number that a float cannot represent.
const recordedContent = `{"order": 9007199254740993, "item": "k\u0065ttle"}`

// deliverContent completes a message under /v1/deliveries, which stores the fingerprint of its content.
func (c *cluster) deliverContent(master string) {
	c.beginContent(master, "first", recordedContent, "run")
	c.postDelivery(master, "end", `{"attempt": "first", "outcome": "completed"}`, "completed")
}

// expectContent checks that the recorded content is recognised, and that other content is refused.
func expectContent(c *cluster, master string, r recording) {
	if slices.Contains(r.of("message"), "imports/done-content done") {
		c.beginContent(master, "same", recordedContent, "completed")
		c.beginContent(master, "other", `{"order": 9007199254740992, "item": "kettle"}`, "permanent")
	}
}

func (c *cluster) beginContent(master, attempt, content, wantState string) {
	c.t.Helper()
	const request = `{"attempt": %q, "workflow": "imports", "id": "done-content", "content": %s}`
	c.postDelivery(master, "begin", fmt.Sprintf(request, attempt, content), wantState)
}

// postDelivery sends a request to a route under /v1/deliveries, and checks the state in its answer.
func (c *cluster) postDelivery(master, route, request, wantState string) {
	c.t.Helper()
	address := "http://instance/v1/deliveries/" + route
	response, err := c.client(master).Post(address, "application/json", strings.NewReader(request))
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()

	var answer struct{ State string }
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil || response.StatusCode != http.StatusOK {
		c.t.Fatalf("%s gives %s and the error %v", request, response.Status, err)
	}
	if answer.State != wantState {
		c.t.Errorf("%s gives the state %q, want %q", request, answer.State, wantState)
	}
}
