package cache

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestRotation: streams go on for as long as their key is among the keys.
func TestRotation(t *testing.T) {
	system.MostlyWaits(t)
	keyed := func(cfg *Config) { cfg.Keys = [][32]byte{keyA} }
	a, b := start(t, "a", keyed), start(t, "b", keyed)
	a.promote(1)
	b.Follow(a.term(1), a.Addr())
	opened := func(n int) func() bool {
		return func() bool { return b.saw(EventConnected) == n && a.saw(EventInStep) == n }
	}
	await(t, "b is in sync", opened(1))
	for _, step := range []struct {
		of   *instance
		keys [][32]byte
	}{{a, [][32]byte{keyA, keyB}}, {b, [][32]byte{keyA, keyB}}, {a, [][32]byte{keyB, keyA}},
		{b, [][32]byte{keyB, keyA}}} {
		if err := step.of.SetKeys(step.keys); err != nil {
			t.Fatal(err)
		}
		a.put("key", "v")
		same(t, a, b)
	}
	if !opened(1)() {
		t.Error("a stream ended whose key is accepted")
	}
	if err := a.SetKeys([][32]byte{keyB}); err != nil {
		t.Fatal(err)
	}
	await(t, "the stream is opened anew", opened(2))
}
