package inspect

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestOnlyRetryNowSelectsRunsThatPause(t *testing.T) {
	page := admin.MessagePage{Matches: 2}
	for _, phase := range []string{admin.PhaseRetrying, admin.PhaseSleeping} {
		run := admin.Message{ID: phase, Key: phase, Run: true, State: admin.MessageRunning, Phase: phase}
		page.Messages = append(page.Messages, run)
	}

	instance := func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			_ = json.NewEncoder(w).Encode(page)
			return
		}

		var body struct {
			ID  string `json:"id"`
			Now bool   `json:"now"`
		}
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil || !body.Now {
			t.Errorf("the request is %+v with the error %v, want one with now", body, err)
		}
		_ = json.NewEncoder(w).Encode(admin.Message{ID: body.ID})
	}

	for args, want := range map[string]string{
		"retry --state in-flight":       "",
		"retry --state in-flight --now": "retrying goes on\n",
		"retry --phase retrying --now":  "retrying goes on\n",
	} {
		if got, _ := runAgainst(t, instance, "table", strings.Fields(args)...); got != want {
			t.Errorf("%s prints %q, want %q", args, got, want)
		}
	}
}

func TestSelectionsThatWouldMisleadAreRefused(t *testing.T) {
	for args, want := range map[string]string{
		"retry --phase retrying":       "go on by themselves",
		"retry --phase sleeping --now": "go on by themselves",
		"ls --order-key=":              "the order key",
	} {
		_, _, err := runWith(nil, "table", strings.Fields(args)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s returns %v, want an error with %q", args, err, want)
		}
	}
}

// A slave's copy can lack the newest changes even while it counts as in sync.
func TestSlaveChangesNothingByFilter(t *testing.T) {
	page := admin.MessagePage{Messages: []admin.Message{{ID: "o-17", Key: "o-17", InFlight: true, Delivered: true}}}
	page.Copy = &admin.CacheCopy{Of: "north", Connected: true, InStep: true}
	slave := clientOf(t, func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(page) })

	for _, args := range []string{"cancel --state in-flight --older-than 1h", "retry --state failed"} {
		_, _, err := runWith(slave, "table", strings.Fields(args)...)
		if e, ok := errors.AsType[*admin.Error](err); !ok || !strings.Contains(e.Mend, "on the master north") {
			t.Errorf("%s returns %v, want a refusal that names the master", args, err)
		}
	}
}
