package instance

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/events"
)

// What happens to the cache is told with the name of whom it is about, though
// most events of the cache have only an id.
func TestCacheEventsHaveNames(t *testing.T) {
	var log bytes.Buffer
	s := &config.Settings{}
	s.Name = "me"
	n := &Node{
		s: s, id: [16]byte{9}, o: Config{Log: zerolog.New(&log)}, feed: events.NewFeed("me", time.Now()),
		missed: map[string]bool{}, cacheNames: map[cache.InstanceID]string{},
	}
	heard := n.feed.Subscribe(t.Context())
	<-heard // the present state
	a, b := cache.InstanceID{1}, cache.InstanceID{2}
	n.reportCache(cache.Event{Type: cache.EventMember, Peer: a, Name: "a"})
	n.reportCache(cache.Event{Type: cache.EventConnected, Peer: b, Name: "b"})
	n.reportCache(cache.Event{Type: cache.EventBroken, Peer: a})
	n.reportCache(cache.Event{Type: cache.EventResync, Peer: b})
	n.reportCache(cache.Event{Type: cache.EventOrphans, Peer: cache.InstanceID(n.id)})
	n.reportCache(cache.Event{Type: cache.EventAlone})
	n.reportCache(cache.Event{Type: cache.EventMemberGone, Peer: a})
	for _, want := range []string{"cache.connected b", "cache.broken a", "cache.resync b", "cache.orphans me", "cache.alone "} {
		if e := <-heard; e.Type+" "+e.Peer != want {
			t.Errorf("told %s %s, want %s", e.Type, e.Peer, want)
		}
	}
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	if len(lines) != 7 || !strings.Contains(lines[2], `"peer":"a"`) || !strings.Contains(lines[6], `"name":"a"`) {
		t.Errorf("logged:\n%s", log.String())
	}
	if len(n.cacheNames) != 1 {
		t.Errorf("remembers %v, want b alone", n.cacheNames)
	}
}

// Until there is another master a dead one's keeper is asked again and again. The
// log has that death once.
func TestOneDeathIsLoggedOnce(t *testing.T) {
	c := newCluster(t)
	n := c.node("a", idle)
	c.running(n)() // an election that has ended answers at once
	var log bytes.Buffer
	n.o.Log = zerolog.New(&log)
	for _, peer := range []byte{1, 1, 2} {
		n.informElection(cache.Event{Type: cache.EventObituary, Peer: cache.InstanceID{peer}})
	}
	if lines := strings.Count(log.String(), "\n"); lines != 2 {
		t.Errorf("two deaths, one of them heard twice, have %d lines:\n%s", lines, log.String())
	}
}
