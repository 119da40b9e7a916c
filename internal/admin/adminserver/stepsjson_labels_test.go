package adminserver

import (
	"strings"
	"testing"
)

func TestLabelsOfAReportAreChecked(t *testing.T) {
	for labels, isValid := range map[string]bool{
		`"order":"` + strings.Repeat("4", 100) + `"`: true,
		`"order":"` + strings.Repeat("4", 101) + `"`: false,

		`"order":42`: false,
		`"":"42"`:    false,
		`"a=b":"42"`: false,

		`"1":"","2":"","3":"","4":"","5":"","6":"","7":"","8":""`:        true,
		`"1":"","2":"","3":"","4":"","5":"","6":"","7":"","8":"","9":""`: false,
	} {
		body := `{"id":"m1","kind":"workflow","step":"relay","phase":"started","labels":{` + labels + `}}`
		if _, err := parseSteps([]byte(body)); (err == nil) != isValid {
			t.Errorf("the labels %s give the error %v, want them accepted: %v", labels, err, isValid)
		}
	}
}
