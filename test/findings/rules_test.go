package findings

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
)

func TestEachRuleRejectsItsFault(t *testing.T) {
	for remedy, want := range map[admin.Remedy]int{
		{Text: "Set failover.cache.commit = disk in /etc/shop."}: 0,
		{Text: "Set failover.cache.commit = disk."}:              1,
		{Text: "Look at a.", Command: "df"}:                      0,
		{Text: "Look at this machine.", Command: "df"}:           1,
		{Text: "Raise the limit.", Command: "df"}:                1,
		{Text: "If it can still run, look.", Command: "df"}:      1,
		{Text: "See what is committed.", Command: "df"}:          1,
	} {
		f := admin.Finding{Remedies: admin.ListOf([]admin.Remedy{remedy})}
		if got := brokenRules(f, true); len(got) != want {
			t.Errorf("%q breaks the rules %q, want %d of them", remedy.Text, got, want)
		}
	}
}
