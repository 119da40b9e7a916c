package admin

import (
	"encoding/json"
	"errors"
	"flag"
	"net/http"
	"strings"
	"testing"
)

func TestEarlierReleaseRefusesOrderKeyAndNow(t *testing.T) {
	// The handler imitates release 0.12.0, so it accepts only the fields and parameters of that release.
	c := clientOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body struct {
			ID string `json:"id"`
		}
		err := errors.Join(readQuery(r, new(flag.FlagSet)), readBody(w, r, &body))
		if err == nil {
			t.Errorf("the request %s has nothing that an earlier release would refuse", r.URL)
			return
		}
		writeProblem(w, err)
	}))

	_, listErr := c.Messages(t.Context(), MessageQuery{OrderKey: "k"})
	_, retryErr := c.RetryMessage(t.Context(), MessageRef{ID: "1", Now: true}, 0)
	for want, err := range map[string]error{"list the runs on an upgraded": listErr, "nothing was retried": retryErr} {
		if refusal, ok := errors.AsType[*Error](err); !ok || !strings.Contains(refusal.Mend, want) {
			t.Errorf("the error is %#v, want a refusal with the remedy %q", err, want)
		}
	}
}

func TestEarlierReleaseRetriesWithoutMore(t *testing.T) {
	c := clientOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body struct {
			ID string `json:"id"`
		}
		if err := readBody(w, r, &body); err != nil {
			writeProblem(w, err)
			return
		}
		_ = json.NewEncoder(w).Encode(Message{ID: body.ID})
	}))

	m, err := c.RetryMessage(t.Context(), MessageRef{ID: "1", More: true}, 0)
	if err != nil || m.ID != "1" {
		t.Errorf("the retry returns the message %q and the error %v, want the message 1", m.ID, err)
	}
}
