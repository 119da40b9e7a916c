package messages

import "testing"

func TestOnlyThoseWhoPollReuseACount(t *testing.T) {
	m := newMaster(t)
	queued := func(reuse bool) int {
		l, err := m.Workflows(t.Context(), reuse)
		m.must(err)
		return l.Workflows[0].Counts["queued"]
	}
	m.start("w", "1")
	first := queued(true)
	m.census.reuseFor *= 100_000 // as with so many runs
	m.start("w", "2")
	if got := [...]int{first, queued(true), queued(false)}; got != [...]int{1, 1, 2} {
		t.Errorf("the counts are %v", got)
	}
}
