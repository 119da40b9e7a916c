package inspect

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// The id of the grandchild is shortened, so it has the fewest slashes.
func TestCancelReachesARunBeforeItsDescendants(t *testing.T) {
	const parent, child, grandchild = "flow/w/w/a/(w)#1", "flow/w/w/w/a/(w)#1/(w)#1", "flow/w/a~0f/(w)#1"
	parents := map[string]string{child: parent, grandchild: child}
	run := func(key string) admin.Message {
		return admin.Message{ID: key, Key: key, Parent: parents[key], Run: true, InFlight: true}
	}

	for _, keys := range [][]string{{parent, child, grandchild}, {parent, grandchild}} {
		page := admin.MessagePage{Matches: len(keys)}
		for _, key := range keys {
			page.Messages = append(page.Messages, run(key))
		}

		for _, selection := range [][]string{keys, {"--state", "running"}} {
			cancels := make(chan string, len(keys))
			instance := func(w http.ResponseWriter, r *http.Request) {
				var answer any = page
				if r.Method == http.MethodPost {
					var body struct{ ID string }
					_ = json.NewDecoder(r.Body).Decode(&body)
					cancels <- body.ID
				} else if strings.HasSuffix(r.URL.Path, "/show") {
					answer = run(r.FormValue("id"))
				}
				_ = json.NewEncoder(w).Encode(answer)
			}
			runAgainst(t, instance, "json", append([]string{"cancel"}, selection...)...)
			close(cancels)

			var got []string
			for key := range cancels {
				got = append(got, key)
			}
			if !slices.Equal(got, keys) {
				t.Errorf("cancel %q reaches %q, want %q", selection, got, keys)
			}
		}
	}
}

// The master would resume runs with one order key in any order if the slave sent their retries in parallel.
func TestSlaveChangesSeveralMessagesOnlyIfItsCopyHasThemAll(t *testing.T) {
	for id, want := range map[string]int32{"copied": 2, "not-copied": 0} {
		var changes atomic.Int32
		slave := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				changes.Add(1)
			}
			if r.FormValue("id") == "not-copied" {
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusNotFound)
				_ = json.NewEncoder(w).Encode(admin.Problem{Kind: admin.KindUnknown, Detail: "it is not known"})
				return
			}
			_ = json.NewEncoder(w).Encode(admin.MessageSource{Copy: &admin.CacheCopy{Of: "north", InStep: true}})
		})

		_, _, err := runWith(slave, "table", "retry", "o-17", id)
		e, ok := errors.AsType[*admin.Error](err)
		namesMaster := ok && strings.Contains(e.Mend, "on the master north")
		if got := changes.Load(); got != want || namesMaster != (want == 0) {
			t.Errorf("retry o-17 %s makes %d changes and returns %v, want %d changes", id, got, err, want)
		}
	}
}
