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
	if err := a.Put(t.Context(), cache.DefaultName, key, run(mirror.Done), false); err != nil {
		t.Fatal(err)
	}

	older := run(mirror.InFlight)
	if err := a.Put(t.Context(), cache.DefaultName, key, older, true); admin.KindOf(err) != admin.KindRefused {
		t.Errorf("the put of another version returns %v, want a refusal", err)
	}
	if wait, err := a.BeginPut(t.Context(), cache.DefaultName, key, older, true); wait != nil || err != nil {
		t.Errorf("the import of another version is not skipped; its error is %v", err)
	}
	if err := a.Put(t.Context(), cache.DefaultName, key, []byte("x"), false); admin.KindOf(err) != admin.KindRefused {
		t.Errorf("a plain value in the place of a run: %v", err)
	}
	if _, got, _ := a.Get(cache.DefaultName, key, false); !bytes.Equal(got, run(mirror.Done)) {
		t.Errorf("the run is %q", got)
	}
}
