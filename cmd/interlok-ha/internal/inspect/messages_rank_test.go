package inspect

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestRunsOfOneKeyAreRetriedInTheOrderOfTheirStarts(t *testing.T) {
	ids := []string{"x-8", "x-9", "x-10", "x-11", "x-1"}
	page := admin.MessagePage{Matches: len(ids)}
	for i, id := range ids {
		run := admin.Message{ID: id, Key: id, Run: true, State: admin.MessageFailed, OrderKey: "x"}
		run.Started = &admin.Time{Time: time.Unix(int64(1000+i/3), 0)} // Several runs start in one millisecond.
		run.Place = uint64(1 + i%3)
		page.Messages = append(page.Messages, run)
	}

	for _, selection := range [][]string{ids, {"--state", "failed"}} {
		got := changedIDs(t, page, "retry", selection)
		if !slices.Equal(got, ids) {
			t.Errorf("retry %q reaches %q, want %q", selection, got, ids)
		}
	}
}

func TestChildrenOfOneKeyAreRetriedInTheOrderOfTheirStarts(t *testing.T) {
	var page admin.MessagePage
	add := func(id, parent, orderKey string) {
		run := admin.Message{ID: id, Key: id, Run: true, State: admin.MessageFailed, Parent: parent, OrderKey: orderKey}
		run.Started = &admin.Time{Time: time.Unix(int64(1000+len(page.Messages)), 0)}
		page.Messages = append(page.Messages, run)
	}
	add("grandparent", "", "")
	add("parent", "", "")
	add("x1", "parent", "x")
	add("x2", "", "x")
	add("x3", "", "x")
	add("between", "grandparent", "")
	add("x4", "between", "x")

	roots := []string{"parent", "x2", "x3", "grandparent"}
	keyed := []string{"x1", "x2", "x3", "x4"}
	for _, c := range []struct{ selection, want []string }{
		{[]string{"--state", "failed"}, roots},
		{roots, roots},
		{keyed, keyed},
	} {
		if got := changedIDs(t, page, "retry", c.selection); !slices.Equal(got, c.want) {
			t.Errorf("retry %q reaches %q, want %q", c.selection, got, c.want)
		}
	}
}

func TestOnlyRetriesWithOrderedChildrenAnnounceMore(t *testing.T) {
	for childKey, want := range map[string][]bool{"x": {true, true, false}, "": {false, false, false}} {
		page := admin.MessagePage{HasOrderKeys: true}
		for _, id := range []string{"a", "b", "c"} {
			parent := admin.Message{ID: id, Key: id, Run: true, State: admin.MessageFailed}
			parent.Started = &admin.Time{Time: time.Unix(1000, 0)}
			child := parent
			child.Key = id + "/child"
			child.Parent = id
			child.OrderKey = childKey
			page.Messages = append(page.Messages, parent, child)
		}

		flags := make(chan bool, len(page.Messages))
		instance := func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				var body struct{ More bool }
				_ = json.NewDecoder(r.Body).Decode(&body)
				flags <- body.More
			}
			_ = json.NewEncoder(w).Encode(page)
		}
		runAgainst(t, instance, "json", "retry", "--state", "failed")
		close(flags)

		var got []bool
		for more := range flags {
			got = append(got, more)
		}
		if !slices.Equal(got, want) {
			t.Errorf("with children of the key %q, the retries have more = %v, want %v", childKey, got, want)
		}
	}
}

func TestHolderOfAKeyIsCancelledAfterTheRunsThatWait(t *testing.T) {
	var ids []string
	var page admin.MessagePage
	for i := 2 * changesAtOnce; i >= 0; i-- {
		id := strconv.Itoa(i)
		run := admin.Message{ID: id, Key: id, Run: true, InFlight: true, OrderKey: "x", Phase: "queued"}
		run.Started = &admin.Time{Time: time.Unix(int64(1000+i), 0)}
		if i == 0 {
			run.Phase = "retrying"
		}

		ids = append(ids, id)
		page.Messages = append(page.Messages, run)
	}

	for _, selection := range [][]string{ids, {"--state", "running"}} {
		if got := changedIDs(t, page, "cancel", selection); slices.Index(got, "0") != len(ids)-1 {
			t.Errorf("cancel %q reaches %q, want all runs with the holder 0 last", selection, got)
		}
	}
}

func TestChangeWithoutOrderKeysReadsOnlyOneMessage(t *testing.T) {
	for _, command := range []string{"cancel", "retry"} {
		reads := make(chan string, 10)
		instance := func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet && r.URL.Path != "/v1/openapi.json" { // The client greets with that path.
				reads <- r.URL.RawQuery
			}
			_ = json.NewEncoder(w).Encode(admin.Message{ID: "a", Key: "flow/w/" + r.FormValue("id"), Run: true})
		}
		runAgainst(t, instance, "json", command, "a", "b", "c")
		close(reads)

		var got []string
		for query := range reads {
			got = append(got, query)
		}
		if want := []string{"limit=1"}; !slices.Equal(got, want) {
			t.Errorf("the queries of %s = %q, want %q", command, got, want)
		}
	}
}

func TestFailedLookUpStillReportsThatNothingWasChanged(t *testing.T) {
	absent := adminclient.New(system.SocketDir(t) + "/s")
	for _, command := range []string{"cancel", "retry"} {
		out, _, err := runWith(absent, "json", command, "a", "b")
		if out != "[]\n" || err == nil || !strings.Contains(err.Error(), "0 of 2 messages were changed") {
			t.Errorf("%s prints %q with the error %v, want an empty list and the count", command, out, err)
		}
	}
}

// changedIDs runs a command against an instance with these messages, and returns the ids in the order of their changes.
func changedIDs(t *testing.T, page admin.MessagePage, command string, selection []string) []string {
	t.Helper()
	page.HasOrderKeys = true
	changes := make(chan string, len(page.Messages))
	instance := func(w http.ResponseWriter, r *http.Request) {
		var answer any = page
		if r.Method == http.MethodPost {
			var body struct{ ID string }
			_ = json.NewDecoder(r.Body).Decode(&body)
			changes <- body.ID
		} else if strings.HasSuffix(r.URL.Path, "/show") {
			isWanted := func(m admin.Message) bool { return m.ID == r.FormValue("id") }
			answer = page.Messages[slices.IndexFunc(page.Messages, isWanted)]
		}
		_ = json.NewEncoder(w).Encode(answer)
	}
	runAgainst(t, instance, "json", append([]string{command}, selection...)...)
	close(changes)

	var got []string
	for id := range changes {
		got = append(got, id)
	}
	return got
}
