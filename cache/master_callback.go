package cache

import (
	"context"
	"slices"
	"time"
)

// A callback is a fence for which no goroutine waits. Instead, the goroutine that completes the commit calls the
// fence's function, which saves a wake-up. That goroutine is usually the reader of a slave's acks, or the disk's
// writer.

// callbackTimeout is how long a callback waits for its commit. A callback has no context that could end the wait. So
// after this time it fails, and its caller continues to wait in Held, which takes a context.
const callbackTimeout = 250 * time.Millisecond

// AfterCommit implements [cachetypes.Amender].
func (n amender) AfterCommit(then func(isCommitted bool)) {
	c := &n.cache.master
	c.noteReliance()

	c.mu.Lock()
	fence := newFence(forFence, c.local.log.Last(), c.rule.allowsAlone)
	fence.then = then
	fence.expiresAt = c.uptime() + callbackTimeout
	if !c.callbackTimerSet {
		c.callbackTimerSet = true
		time.AfterFunc(callbackTimeout, c.expireCallbacks)
	}

	if !c.unlockAndAddFence(fence) {
		c.callBack([]*commitGroup{fence})
	}
}

// callBack calls the functions of fences that have ended. The caller does not hold the mutex.
func (c *master) callBack(fences []*commitGroup) {
	for _, fence := range fences {
		fence.then(c.outcomeOf(fence) == nil)
	}
}

// callBackLater runs callBack in a new goroutine, so its caller may hold the mutex.
func (c *master) callBackLater(fences []*commitGroup) {
	if len(fences) > 0 {
		go c.callBack(fences)
	}
}

// expireCallbacks ends the callbacks that have waited for callbackTimeout. One timer serves all of them, and is never
// stopped, because a timer for each commit would cost more.
func (c *master) expireCallbacks() {
	c.mu.Lock()
	now := c.uptime()

	var expired []*commitGroup
	c.fenceGroups = slices.DeleteFunc(c.fenceGroups, func(fence *commitGroup) bool {
		isExpired := fence.isCallback() && fence.expiresAt <= now
		if isExpired {
			fence.err = context.DeadlineExceeded
			expired = append(expired, fence)
		}
		return isExpired
	})

	oldest := slices.IndexFunc(c.fenceGroups, (*commitGroup).isCallback)
	c.callbackTimerSet = oldest >= 0
	if c.callbackTimerSet {
		time.AfterFunc(c.fenceGroups[oldest].expiresAt-now, c.expireCallbacks)
	}
	c.mu.Unlock()

	c.callBack(expired)
}

func (g *commitGroup) isCallback() bool { return g.then != nil }
