package cachetest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// This file has the part of commitModel that checks that a finished or removed entry never returns. The cache "work"
// keeps so few finished entries that they are evicted before a deposed master is back.

// work keeps a few entries in flight, and ends the oldest ones, including those of earlier masters.
func (m *commitModel) work(ctx context.Context, c *cache.Cache) {
	named, _ := c.Named("work")
	for ; ctx.Err() == nil; time.Sleep(40 * time.Millisecond) {
		m.checkEnded(c.Pos().Epoch, named.InFlightKeys())
		m.mu.Lock()
		m.written++
		n := m.written
		m.mu.Unlock()
		keys := append(named.InFlightKeys(), fmt.Sprintf("work%09d", n))
		value := fmt.Appendf(nil, "%*d", sector, n) // so that a power cut can leave a hole in its frame
		for _, key := range keys {
			_, _ = named.Write(ctx, key, value, true) // fails only at the end of the term
		}
		if len(keys) > 3 {
			m.end(ctx, c, named, slices.Min(keys), n%2 == 0)
		}
	}
}

func (m *commitModel) end(term context.Context, c *cache.Cache, named *cache.Named, key string, remove bool) {
	ctx, cancel := context.WithTimeout(term, 150*time.Millisecond)
	defer cancel()
	var err error
	if remove {
		err = named.Remove(ctx, key)
	} else {
		err = named.Put(ctx, key, []byte("done"))
	}
	if err != nil || c.Flush(ctx) != nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ended[key] = c.Pos().Epoch
	m.count["ended work"]++
	if c.Status().Counters.Evictions > 0 {
		m.count["evicted work"]++
	}
}

// checkEnded fails if a master has work in flight that was ended in its term, or in an earlier one.
func (m *commitModel) checkEnded(epoch uint64, inFlight []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range inFlight {
		if ended := m.ended[key]; ended > 0 && ended <= epoch {
			m.t.Errorf("%s was ended in epoch %d, and is in flight in epoch %d", key, ended, epoch)
		}
	}
}
