package peerinfo

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

func decode(answers ...string) []Answer {
	c := make(chan cachetypes.Answer, len(answers))
	for _, a := range answers {
		c <- cachetypes.Answer{Body: []byte(a)}
	}
	close(c)
	return slices.Collect(Decode(c))
}

func TestAnswerIsTheHistoryWithFurtherFields(t *testing.T) {
	a := Answer{History: admin.History{ID: "1"}, Report: &Report{Keys: []string{"none"}}}
	history, _ := json.Marshal(a.History)
	want := strings.TrimSuffix(string(history), "}") +
		`,"members":{"members":null},"report":{"settings":null,"keys":["none"]},"worksForMs":0}`
	if got := string(a.Encode()); got != want {
		t.Errorf("a slave answers %s, want %s", got, want)
	}
}

func TestOnlyMalformedAnswersAreSkipped(t *testing.T) {
	got := decode(`{`, `{"id":"earlier"}`, `{"id":"later","report":{},"unknown":1}`)
	if len(got) != 2 || got[0].Report != nil || got[1].Report == nil {
		t.Errorf("the answers are %+v", got)
	}
}
