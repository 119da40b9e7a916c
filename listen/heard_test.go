package listen

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Heard tells the ways apart, also for a packet that came by the other one too.
func TestHeard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, good := service(t, nil), codec(t, "c", key)
		both := seal(t, good, packet(peerA, 1))
		s.handle(both, addrA, false)
		s.handle(both, addrA, true)
		time.Sleep(time.Minute)
		s.handle(seal(t, good, packet(peerA, 2)), addrA, false)
		time.Sleep(time.Second)
		s.handle(seal(t, codec(t, "c", heartbeat.Key{2}), packet(peerB, 1)), addrB, true)
		want := Heard{Group: 61 * time.Second, Alone: time.Second, From: addrB.Addr()}
		if got := s.Heard(); got != want {
			t.Errorf("heard %+v, want %+v", got, want)
		}
		s.handle(seal(t, codec(t, "other"), packet(peerB, 1)), addrA, true) // another cluster is no stranger
		if got := s.Heard(); got != want {
			t.Errorf("heard %+v, want %+v", got, want)
		}
	})
}

// Only a packet that another cluster sends to this instance alone shows a mistake in the settings.
func TestForeign(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, other := service(t, nil), seal(t, codec(t, "other"), packet(peerB, 1))
		s.handle(other, addrA, false)
		s.handle(other, addrB, true)
		if got := s.Foreign(time.Second); got != addrA.Addr() {
			t.Errorf("the foreign sender is %v, want %v", got, addrA.Addr())
		}
		time.Sleep(time.Second)
		if got := s.Foreign(time.Second); got.IsValid() {
			t.Errorf("%v is still reported", got)
		}
	})
}

// Clusters may share a group, but generations of one cluster must not run at the same time.
func TestOtherGeneration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raised, err := heartbeat.NewCodec("c", 1, key)
		if err != nil {
			t.Fatal(err)
		}
		s := service(t, nil)
		s.handle(seal(t, raised, packet(peerA, 1)), addrA, true)
		s.handle(seal(t, codec(t, "other"), packet(peerB, 1)), addrB, true)
		if got := s.OtherGeneration(time.Second); got != addrA.Addr() {
			t.Errorf("the sender of another generation is %v, want %v", got, addrA.Addr())
		}
		time.Sleep(time.Second)
		if got := s.OtherGeneration(time.Second); got.IsValid() {
			t.Errorf("%v is still reported", got)
		}
	})
}
