package cache

import "testing"

func TestStreamsThatEndWithTheCacheAreNotReportedAsBroken(t *testing.T) {
	for closed, want := range map[bool]int{false: 1, true: 0} {
		c := idleCache()
		c.events.onEvent = func(Event) {}
		c.closed = closed

		c.removeFollower(&follower{cache: c, kind: connSlave})
		if len(c.events.queue) != want {
			t.Errorf("with closed = %v the events are %+v, want %d", closed, c.events.queue, want)
		}
	}
}
