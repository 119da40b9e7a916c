package cacheapi

import (
	"bytes"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/mirror"
)

func TestPutDoesNotSetARunBack(t *testing.T) {
	a := openCache(t, "a", nil)
	promote(t, a)
	const key = "flow/w/1"
	run := func(state mirror.State) []byte {
		b, _ := mirror.Message{ID: key, State: state, Payload: []byte(codec.FlowMark)}.MarshalBinary()
		return b
	}
	for _, state := range []mirror.State{mirror.Done, mirror.InFlight} {
		if err := a.Put(t.Context(), cache.DefaultName, key, run(state), state == mirror.InFlight); err != nil {
			t.Fatal(err)
		}
	}
	if err := a.Put(t.Context(), cache.DefaultName, key, []byte("x"), false); admin.KindOf(err) != admin.KindRefused {
		t.Errorf("a plain value in the place of a run: %v", err)
	}
	if _, got, _ := a.Get(cache.DefaultName, key, false); !bytes.Equal(got, run(mirror.Done)) {
		t.Errorf("the run is %q", got)
	}
}
