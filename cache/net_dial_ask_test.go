package cache

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// One that has no answer, as those of an earlier release, is passed over.
func TestAsk(t *testing.T) {
	system.MostlyWaits(t)
	a, _, _ := three(t, func(cfg *Config) {
		if name := cfg.Name; name != "c" {
			cfg.Answer = func() []byte { return []byte("I am " + name) }
		}
	})
	var answers []string
	for b := range a.Ask(t.Context()) {
		answers = append(answers, string(b))
	}
	if len(answers) != 1 || answers[0] != "I am b" {
		t.Errorf("the answers are %q", answers)
	}
}
