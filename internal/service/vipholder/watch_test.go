package vipholder

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

// link is a kernel on a network whose other machines the test controls.
type link struct {
	*kernel

	state   sync.Mutex // guards the fields below
	master  string
	heard   time.Time // when the master's last heartbeat arrived
	answers bool      // whether another machine answers for all addresses
	queries bool      // whether another machine looks for the first address
	sent    int
}

func (l *link) probe(list []vip.Address, wait func()) (traffic, error) {
	wait()
	l.state.Lock()
	defer l.state.Unlock()
	l.sent += len(list)
	t := traffic{
		answers: map[vip.Address]net.HardwareAddr{},
		queries: map[interfaceIP]bool{{list[0].Prefix.Addr(), list[0].Interface}: l.queries},
	}
	for _, a := range list {
		if t.answers[a] = nil; l.answers {
			t.answers[a] = net.HardwareAddr{2, 0, 0, 0, 0, 1}
		}
	}
	return t, nil
}

// watched starts Watch, and returns a function that lets one round pass. Its first argument is the master: 'M' for this
// instance. Its second is '.' for a quiet network, 'x' for answers, and '?' for a query. With '-' not even a
// heartbeat arrives.
func watched(t *testing.T, list []vip.Address, first byte) (*Holder, *link, func(master, event byte)) {
	w := newWorld(time.Second, time.Hour)
	l := &link{kernel: w.k}
	w.sys, w.cfg.Addresses = l, list
	w.cfg.Master = func() (string, time.Duration) {
		l.state.Lock()
		defer l.state.Unlock()
		return l.master, time.Since(l.heard)
	}
	change := func(master, event byte) {
		if master == 'M' {
			w.Hold()
		} else {
			w.Release()
		}
		l.state.Lock()
		defer l.state.Unlock()
		l.master, l.answers, l.queries = string(master), event == 'x', event == '?'
		if event != '-' {
			l.heard = time.Now().Add(roundTime / 2)
		}
	}
	change(first, '.')
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = w.Watch(ctx) })
	t.Cleanup(func() {
		stop()
		running.Wait()
		w.Release()
	})
	synctest.Wait()
	return w.Holder, l, func(master, event byte) {
		change(master, event)
		time.Sleep(roundTime)
		synctest.Wait()
	}
}

func TestRivalIsReportedWhileItAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _, round := watched(t, both[:1], 'M')
		const answers, reported = "x..xxx.xx...xx", "....xxxxxx...x"
		for i := range answers {
			round('M', answers[i])
			if got := h.Rivals(); (len(got) == 1) != (reported[i] == 'x') {
				t.Errorf("after the answers %s the rivals are %v", answers[:i+1], got)
			}
		}
		if h.Release(); h.Rivals() != nil {
			t.Errorf("a slave reports %v", h.Rivals())
		}
	})
}

// In want, 'S' is an address that has stopped answering, and 'n' one that has never answered.
func TestSilenceIsReportedUntilAnAnswer(t *testing.T) {
	for _, tt := range []struct{ name, masters, events, want string }{
		{"lost packets", "aaaaaaa", "x..x..x", "......."},
		{"a dead port", "aaaaaaa", "x....x.", "...SS.."},
		{"isolated ports", "aaaaMMMMaaaa", "............", "..nn.......n"},
		{"a late answer", "aaaa", "...x", "..n."},
		{"a slow takeover", "aaabbb", "x....x", "......"},
		{"a master on another link", "abbbb", "x....", "....n"},
		{"a new master that is silent too", "aaaabbbbb", "x.......x", "...SSSSS."},
		{"this instance takes over", "aaaaMMMM", "x.....?.", "...SSS.."},
		{"a master dies, and its lease is long", "aaaaaaMM", "x-----..", "........"},
		{"a dead port, and rare heartbeats", "aaaaaaa", "x.-.-.-", ".....SS"},
		{"the answers of a rival", "MMaaaa", "xx....", ".....n"},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, _, round := watched(t, both, tt.masters[0])
			got := ""
			for i := range tt.events {
				round(tt.masters[i], tt.events[i])
				switch s := h.Silences(); {
				case len(s) == 0:
					got += "."
				case len(s) > 1 || len(s[0].Addresses) != len(both):
					t.Fatalf("%s: the addresses of one interface are reported as %v", tt.name, s)
				case s[0].Stopped:
					got += "S"
				default:
					got += "n"
				}
			}
			if got != tt.want {
				t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
			}
		})
	}
}

func TestManyAddressesAreProbedInTurn(t *testing.T) {
	var list []vip.Address
	for ip := netip.MustParseAddr("2001:db8::1"); len(list) < 5*roundSize; ip = ip.Next() {
		list = append(list, vip.Address{Prefix: netip.PrefixFrom(ip, 64), Interface: "eth0"})
	}
	synctest.Test(t, func(t *testing.T) {
		h, l, round := watched(t, list, 'a')
		for range 5 {
			round('a', 'x')
		}
		if l.sent != len(list) {
			t.Errorf("%d queries in five rounds, want %d", l.sent, len(list))
		}
		for i := 1; i < 5+silentRounds; i++ {
			if round('a', '.'); (len(h.Silences()) > 0) != (i >= silentRounds) {
				t.Errorf("after %d quiet rounds there are %d silences", i, len(h.Silences()))
			}
		}
		if s := h.Silences(); len(s) != 1 || !s[0].Stopped || len(s[0].Addresses) != len(list) {
			t.Errorf("not all addresses are reported as stopped: %v", s)
		}
	})
}
