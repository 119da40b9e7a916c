package cache

import (
	"bytes"
	"testing"
	"time"
)

// On a slave of 0.7.0 a finished message keeps the memory that it took in flight. If the master's entries were much
// smaller, it would evict too late, and that slave would discard its copy.
func TestMasterShrinksNoEntryBesideASlaveOfRelease070(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*hello)
		want   uint32
	}{
		"this release":         {func(*hello) {}, 100},
		"0.7.0":                {func(h *hello) { h.shrinksEntries = false }, 400},
		"0.7.0 without a copy": {func(h *hello) { h.shrinksEntries, h.noCopy = false, true }, 100},
	} {
		t.Run(name, func(t *testing.T) {
			withMessages := func(cfg *Config) {
				cfg.Caches = []Spec{{Name: DefaultName, Eternal: true}}
				cfg.WorkflowOf = func([]byte) []byte { return []byte("orders") }
			}
			a := start(t, "a", withMessages)
			b := start(t, "b", withMessages)
			a.promote(1)

			h := b.newHello(modeFollow, a.term(1))
			c.change(&h)
			s, err := b.dialWith(t.Context(), a.Addr(), func() hello { return h }, 10*time.Second)
			if err != nil {
				t.Fatal(err)
			}
			defer s.conn.Close()

			a.write(string(make([]byte, 400)), true, "o-17")
			a.write(string(make([]byte, 100)), false, "o-17")

			a.withReplica(func(r *replica) {
				got := r.tableNamed(DefaultName).peek("o-17").capacity
				if got != c.want {
					t.Errorf("the finished message has room for %d bytes, want %d", got, c.want)
				}
			})
		})
	}
}

func TestHelloOfRelease070LacksOnlyTheLastByte(t *testing.T) {
	h := hello{mode: modeFollow, name: "w", canResume: true, acceptsDeltas: true, greeting: "hi", witnessLimit: 1}
	want := append(h.marshal(), 1)

	h.shrinksEntries = true
	got := h.marshal()
	if !bytes.Equal(got, want) {
		t.Errorf("the hello is %x, want %x", got, want)
	}
}
