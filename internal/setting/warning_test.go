package setting

import "testing"

func TestWarningLeavesOutItsEmptyParts(t *testing.T) {
	for want, w := range map[string]Warning{
		"file:3: failover.ttl: it is low": {Place: "file:3", Key: "failover.ttl", Text: "it is low"},
		"failover.ttl: it is low":         {Key: "failover.ttl", Text: "it is low"},
		"file: it looks like XML":         {Place: "file", Text: "it looks like XML"},
	} {
		if got := w.String(); got != want {
			t.Errorf("the warning is %q, want %q", got, want)
		}
	}
}
