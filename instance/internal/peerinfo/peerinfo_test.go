package peerinfo

import (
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
	ofSlave := strings.TrimSuffix(string(encode(a.History)), "}") +
		`,"members":` + string(encode(a.Members)) + `,"report":{"settings":null,"keys":["none"]}`
	if got := string(a.Encode()); got != ofSlave+`,"worksForMs":0}` {
		t.Errorf("a slave answers %s", got)
	}
	a.Profile = &admin.Profile{Instance: "a"}
	if got := string(a.Encode()); got != ofSlave+`,"profile":`+string(encode(a.Profile))+`,"worksForMs":0}` {
		t.Errorf("a master answers %s", got)
	}
}

func TestOnlyMalformedAnswersAreSkipped(t *testing.T) {
	got := decode(`{`, `{"id":"earlier"}`, `{"id":"later","report":{},"unknown":1}`)
	if len(got) != 2 || got[0].Report != nil || got[1].Report == nil {
		t.Errorf("the answers are %+v", got)
	}
}

func TestRowsThatDoNotFitAreCounted(t *testing.T) {
	long := strings.Repeat("<", 1024)
	rows := slices.Repeat([]admin.ProfileRow{{Workflow: long, Step: long}}, 200)
	answer := Answer{Profile: &admin.Profile{Steps: rows}}.Encode()
	p := decode(string(answer))[0].Profile
	if len(answer) > 1<<20 || len(p.Steps) == 0 || len(p.Steps)+p.Omitted != len(rows) {
		t.Errorf("%d bytes have %d rows, and omit %d", len(answer), len(p.Steps), p.Omitted)
	}
}
