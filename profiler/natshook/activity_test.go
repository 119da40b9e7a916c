package natshook

import (
	"crypto/tls"
	"net"
	"testing"
	"time"
)

func TestFrozenServerShowsNoProgress(t *testing.T) {
	// Its kernel acknowledges at once until its buffer is full, and then acknowledges nothing.
	samples := []sendQueue{{1000, false}, {2000, false}, {3000, true}, {3000, true}}
	for i, now := range samples[1:] {
		if now.hasAdvancedSince(samples[i]) {
			t.Errorf("%+v after %+v counts as progress, want none", now, samples[i])
		}
	}

	if hasSlowWriteSucceeded(9*time.Second, time.Second, 10*time.Second) {
		t.Error("a write that has timed out counts as progress, want none")
	}
}

func TestSocketIsFoundUnderTLS(t *testing.T) {
	socket := new(net.TCPConn)
	if got := withoutTLS(tls.Client(socket, nil)); got != socket {
		t.Errorf("got a %T, want the TCP socket", got)
	}
}
