package instance

import (
	"bytes"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache"
)

// Until there is another master a dead one's keeper is asked again and again. The
// log has that death once.
func TestOneDeathIsLoggedOnce(t *testing.T) {
	c := newCluster(t)
	n := c.node("a", idle)
	c.running(n)() // an election that has ended answers at once
	var log bytes.Buffer
	n.cfg.Log = zerolog.New(&log)
	for _, peer := range []byte{1, 1, 2} {
		n.screenCacheEvent(cache.Event{Type: cache.EventObituary, Peer: cache.InstanceID{peer}})
	}
	if lines := strings.Count(log.String(), "\n"); lines != 2 {
		t.Errorf("two deaths, one of them heard twice, have %d lines:\n%s", lines, log.String())
	}
}
