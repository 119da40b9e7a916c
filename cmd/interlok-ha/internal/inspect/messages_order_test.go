package inspect

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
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
