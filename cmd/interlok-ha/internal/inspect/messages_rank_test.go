package inspect

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
)

func TestRunsOfOneKeyAreRetriedInTheOrderOfTheirStarts(t *testing.T) {
	ids := []string{"x-8", "x-9", "x-10", "x-11", "x-1"}
	page := admin.MessagePage{Matches: len(ids)}
	for i, id := range ids {
		run := admin.Message{ID: id, Key: id, Run: true, State: admin.MessageFailed, OrderKey: "x"}
		run.Started = &admin.Time{Time: time.Unix(int64(1000+i), 0)}
		page.Messages = append(page.Messages, run)
	}

	for _, selection := range [][]string{ids, {"--state", "failed"}} {
		retries := make(chan string, len(ids))
		instance := func(w http.ResponseWriter, r *http.Request) {
			var answer any = page
			if r.Method == http.MethodPost {
				var body struct{ ID string }
				_ = json.NewDecoder(r.Body).Decode(&body)
				retries <- body.ID
			} else if strings.HasSuffix(r.URL.Path, "/show") {
				answer = page.Messages[slices.Index(ids, r.FormValue("id"))]
			}
			_ = json.NewEncoder(w).Encode(answer)
		}
		runAgainst(t, instance, "json", append([]string{"retry"}, selection...)...)
		close(retries)

		var got []string
		for id := range retries {
			got = append(got, id)
		}
		if !slices.Equal(got, ids) {
			t.Errorf("retry %q reaches %q, want %q", selection, got, ids)
		}
	}
}
