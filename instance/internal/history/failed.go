package history

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// If a request fails after it has had a side effect, it stays in flight for a day, so that its caller can repeat it.
// The history lists the messages that a takeover has interrupted, and this file keeps such requests out of that list.

// withoutEarlierFailures removes from ids the requests that had failed before the end of the previous term.
// previousEpoch is the epoch of that term, or 0 if it is not known. This function delays a takeover, so it reads the
// cache's entries without copying them.
func withoutEarlierFailures(ids []string, messages *cache.Named, previousEpoch uint64) []string {
	failed := map[string]bool{}
	messages.WalkInFlightExcept("", func(value []byte) bool {
		if hadFailed(value, previousEpoch) {
			failed[string(codec.ID(value))] = true
		}
		return true
	}, nil)

	return slices.DeleteFunc(ids, func(id string) bool { return failed[id] })
}

// hadFailed reports whether a value of the cache is a delivery whose caller had received an error before the takeover.
func hadFailed(value []byte, previousEpoch uint64) bool {
	if codec.FlowPayload(value) != nil {
		return false
	}

	m, _ := codec.Decode(value) // any other value is no delivery
	if !m.IsDelivery() {
		return false
	}

	// A delivery still counts as interrupted if its attempt has not ended, or if the new master continues it. That
	// holds for the messages of a broker, and for those of Resume.
	r := m.Record()
	if r.Open || r.Origin() == record.FromBroker || r.Resumed {
		return false
	}

	// An attempt that a planned stop has interrupted is stored as failed too. If it belongs to the previous term, this
	// very takeover has interrupted it. So it counts as an earlier failure only if it is older.
	return !r.Interrupted || m.Epoch < previousEpoch
}

// previousEpoch returns the epoch of the term before the present one, or 0 if there was none.
func (h *History) previousEpoch() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.Terms) < 2 {
		return 0
	}
	return h.Terms[len(h.Terms)-2].Epoch
}
