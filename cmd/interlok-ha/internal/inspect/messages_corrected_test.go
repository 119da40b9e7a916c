package inspect

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestCorrectedRetryListsTheCompletedEffectsOfOpenParts(t *testing.T) {
	detail := admin.MessageDetail{Message: admin.Message{ID: "day.csv", Delivered: true}}
	detail.Effects = []admin.MessageEffect{
		{Name: "log-in", Key: "key-1", State: "completed"},
		{Name: "rows", ID: "2", Key: "key-2", State: "failed-for-good"},
		{Name: "look-up", ID: "rows#2/", Key: "key-3", State: "completed"},
		{Name: "ship", ID: "rows#2/", Key: "key-4", State: "failed-for-good"},
	}
	instance := func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(detail) }

	_, notes := runAgainst(t, instance, "table", "retry", "--corrected", "day.csv")

	const want = `if item 2 of "rows" in day.csv has changed, its completed effect "look-up" runs again ` +
		`with the key key-3`
	if got := strings.Join(strings.Fields(notes), " "); got != want {
		t.Errorf("the notes are %q, want %q", got, want)
	}
}
