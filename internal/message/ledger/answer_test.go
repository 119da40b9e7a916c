package ledger

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestAnswersKeepTheirLines(t *testing.T) {
	progress := Progress{
		Results:     []Result{{Name: "charge", Value: []byte("7")}},
		Undos:       []Undo{{Name: "refund", ID: "1"}},
		Checkpoints: []record.Checkpoint{{Name: "rows", Last: 2, Sum: 5, Open: []record.OpenPart{{2, 3}}}},
	}
	const ofProgress = `{"begun":true,"results":[{"name":"charge","value":7}],"undos":[{"name":"refund","id":"1"}],` +
		`"checkpoints":[{"name":"rows","last":2,"sum":5,"open":[[2,3,0]],"repeated":0}]}`

	for want, a := range map[string]Answer{
		``:                       {Left: 1},
		`{"state":"busy"}`:       {State: Busy},
		`{"warning":"small"}`:    {Warning: "small"},
		`{"ignored":"short"}`:    {WhyNotRemembered: "short"},
		`{"attempt":2}`:          {Attempt: 2},
		`{"setAside":true}`:      {SetAside: true},
		`{"due":[{"id":"o-1"}]}`: {Due: []Due{{ID: "o-1"}}},
		ofProgress:               {Begun: true, Progress: progress},
	} {
		if got := strings.TrimPrefix(string(a.AppendLine(nil)), "\t"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
