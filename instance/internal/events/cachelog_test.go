package events

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache"
)

// What happens to the cache is told with the name of whom it is about, though
// most events of the cache have only an id.
func TestCacheEventsHaveNames(t *testing.T) {
	var log bytes.Buffer
	l := NewCacheLog(
		CacheLogConfig{Name: "me", ID: [16]byte{9}, Feed: NewFeed("me", time.Now()), Log: zerolog.New(&log)})
	heard := l.cfg.Feed.Subscribe(t.Context())
	<-heard // the present state
	a, b := cache.InstanceID{1}, cache.InstanceID{2}
	l.Report(cache.Event{Type: cache.EventMember, Peer: a, Name: "a"})
	l.Report(cache.Event{Type: cache.EventConnected, Peer: b, Name: "b"})
	l.Report(cache.Event{Type: cache.EventBroken, Peer: a})
	l.Report(cache.Event{Type: cache.EventResync, Peer: b})
	l.Report(cache.Event{Type: cache.EventOrphans, Peer: cache.InstanceID(l.cfg.ID)})
	l.Report(cache.Event{Type: cache.EventAlone})
	l.Report(cache.Event{Type: cache.EventMemberGone, Peer: a})
	for _, want := range []string{"cache.connected b", "cache.broken a", "cache.resync b", "cache.orphans me",
		"cache.alone "} {
		if e := <-heard; e.Type+" "+e.Peer != want {
			t.Errorf("told %s %s, want %s", e.Type, e.Peer, want)
		}
	}
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	if len(lines) != 7 || !strings.Contains(lines[2], `"peer":"a"`) || !strings.Contains(lines[6], `"name":"a"`) {
		t.Errorf("logged:\n%s", log.String())
	}
	if len(l.names) != 1 {
		t.Errorf("remembers %v, want b alone", l.names)
	}
}
