package findings

import (
	"regexp"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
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

func TestEachAdvisedValueIsAccepted(t *testing.T) {
	advised := regexp.MustCompile(`(failover\.[a-z.]+) = (\S+) in /`)
	for _, f := range All(t) {
		for _, match := range advised.FindAllStringSubmatch(string(f.Remedies), -1) {
			source := config.Source{
				Environ: []string{
					"INTERLOK_HA_FAILOVER_QUORUM=2",
					"INTERLOK_HA_FAILOVER_KEY=none",
					"INTERLOK_HA_FAILOVER_HEALTH_COMMAND=true",
				},
				Sets:     []string{match[1] + "=" + match[2]},
				Hostname: "a",
				Root:     true,
			}
			if _, err := config.Load(source); err != nil {
				t.Errorf("%q advises a value that is refused: %v", f.Summary, err)
			}
		}
	}
}
