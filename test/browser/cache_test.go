//go:build linux

package browser

import (
	"strings"
	"testing"
)

// lookAtCache checks the section about the cache, which has one message in flight and a copy on the slave b.
func lookAtCache(t *testing.T, master, slave *page) {
	t.Helper()
	for _, p := range []*page{master, slave} {
		for _, want := range []string{"FAILOVER_CACHE", "1 in flight", "100,000 finished", "Copy on b", "in sync, 0"} {
			p.see("caches", want)
		}
		if got := p.text("caches"); strings.Count(got, "Copy on") != 1 {
			t.Errorf("the section is %q, want one copy", got)
		}
		if used := p.number("(m => m.value / m.max)(at('caches').querySelector('meter'))"); used <= 0 || used > 0.01 {
			t.Errorf("the share of the memory in use is %v, want a little more than 0", used)
		}
	}
}
