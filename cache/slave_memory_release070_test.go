package cache

import (
	"bytes"
	"testing"
	"time"
)

// On a slave of 0.7.0 a finished message keeps the memory that it took in flight. If the master's entries were much
// smaller, it would evict too late, and that slave would discard its copy.
func TestMasterShrinksNoEntryBesideASlaveOfRelease070(t *testing.T) {
	for name, tt := range map[string]struct {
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
			master := start(t, "a", withMessages)
			slave := start(t, "b", withMessages)
			master.promote(1)

			h := slave.newHello(modeFollow, master.term(1))
			tt.change(&h)
			link, err := slave.dialWith(t.Context(), master.Addr(), func() hello { return h }, 10*time.Second)
			if err != nil {
				t.Fatal(err)
			}
			defer link.conn.Close()

			master.write(string(make([]byte, 400)), asInFlight, "o-17")
			master.write(string(make([]byte, 100)), asFinished, "o-17")

			master.withReplica(func(r *replica) {
				got := r.tableNamed(DefaultName).peek("o-17").capacity
				if got != tt.want {
					t.Errorf("the finished message has room for %d bytes, want %d", got, tt.want)
				}
			})
		})
	}
}

// Release 0.7.0 does not send shrinksEntries. That field adds the byte 1 at the end of a hello, and changes no other.
func TestHelloOfRelease070LacksOnlyTheLastByte(t *testing.T) {
	h := hello{mode: modeFollow, name: "w", canResume: true, acceptsDeltas: true, greeting: "hi", witnessLimit: 1}
	want := append(h.marshal(), 1)

	h.shrinksEntries = true
	got := h.marshal()
	if !bytes.Equal(got, want) {
		t.Errorf("the hello is %x, want %x", got, want)
	}
}
