package vip

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// sharedLink is a kernel on whose network another machine may answer for the first address.
type sharedLink struct {
	*kernel
	answers atomic.Bool
}

func (s *sharedLink) announce(a Address, probe bool, late func() bool) (net.HardwareAddr, error) {
	if probe && a == both[0] && s.answers.Load() {
		return net.HardwareAddr{2, 0, 0, 0, 0, 1}, nil
	}
	return s.kernel.announce(a, probe, late)
}

func TestRivalIsReportedWhileItAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(time.Second, 5*time.Second)
		link := &sharedLink{kernel: w.k}
		w.sys = link
		w.Hold()
		time.Sleep(time.Minute + probePause/2)
		const answers, reported = "x..xxx.xx...xx", "....xxxxxx...x"
		for i := range answers {
			link.answers.Store(answers[i] == 'x')
			time.Sleep(probePause)
			if got := w.Rivals(); (len(got) == 1) != (reported[i] == 'x') {
				t.Errorf("after the answers %s the rivals are %v", answers[:i+1], got)
			}
		}
		if w.Release(); w.Rivals() != nil {
			t.Errorf("a slave reports %v", w.Rivals())
		}
	})
}
