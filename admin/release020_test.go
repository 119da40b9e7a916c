package admin

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

func TestFieldsThatRelease020Lacks(t *testing.T) {
	c := clientOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body struct{ Once, Forward bool }
		if err := json.NewDecoder(r.Body).Decode(&body); err == nil && !body.Once && !body.Forward {
			_, _ = w.Write([]byte("{}"))
			return
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusBadRequest)
		const detail = `the body is not the JSON expected here: unknown field "later"`
		_ = json.NewEncoder(w).Encode(Problem{Kind: KindUsage, Detail: detail})
	}))
	of := MessageRef{ID: "1", Once: true}
	if _, err := c.RetryMessage(t.Context(), of, 0); err != nil {
		t.Errorf("the retry: %v", err)
	}
	_, cancelled := c.CancelMessage(t.Context(), of, 0)
	engine := NewFlowClient(c.Path())
	engine.http.Transport = c.http.Transport
	started := engine.Start(t.Context(), flowapi.Run{Workflow: "w", ID: "1", Forward: true})
	for _, err := range []error{cancelled, started} {
		if err == nil || !strings.Contains(err.Error(), "runs an earlier release") {
			t.Errorf("got %v", err)
		}
	}
}
