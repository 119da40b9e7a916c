package cache

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// What an instance sets reaches those that know it already, and no more than gossip can carry.
func TestAbout(t *testing.T) {
	system.MostlyWaits(t)
	a, b, c := three(t, nil)
	texts := map[string]string{"blue": "blue", strings.Repeat("x", 1000): strings.Repeat("x", 200)}
	for text, want := range texts {
		b.SetAbout(text)
		await(t, "the others read it", func() bool { return a.About(b.Instance()) == want && c.About(b.Instance()) == want })
	}
	if got := a.About(InstanceID{1}); got != "" {
		t.Errorf("one that is not there has set %q", got)
	}
}
