package natshook

import (
	"testing"

	"github.com/nats-io/nats.go"
)

func TestOptionsOfTheConnectionAreRespected(t *testing.T) {
	for name, c := range map[string]struct {
		option           nats.Option
		servers          int
		givesUp, changes bool
	}{
		"as in the guide": {nats.MaxReconnects(-1), 3, false, true},
		"one server":      {nats.MaxReconnects(-1), 1, false, false},
		"limited tries":   {nats.MaxReconnects(60), 2, true, true},
		"no tries":        {nats.MaxReconnects(0), 3, true, false},
		"no reconnect":    {nats.NoReconnect(), 3, true, false},
	} {
		o := &nats.Options{AllowReconnect: true, MaxReconnect: -1, IgnoreAuthErrorAbort: true}
		if err := c.option(o); err != nil || canGiveUp(o) != c.givesUp || canChangeServer(o, c.servers) != c.changes {
			t.Errorf("%s: want %+v: %v", name, c, err)
		}
	}
}
