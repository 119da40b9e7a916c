package cache

import (
	"bytes"
	"testing"
)

func TestRoomOfAWitnessHasTheBytesOfRelease060(t *testing.T) {
	h := hello{mode: modeFollow, name: "w", canResume: true, acceptsDeltas: true}
	released := append(h.marshal(), fromHex(t, "03 0000000000100000")...)
	if h.witnessLimit = 1 << 20; !bytes.Equal(h.marshal(), released) {
		t.Errorf("the hello is %x, want %x", h.marshal(), released)
	}
	var read hello
	if err := read.unmarshal(released); err != nil || read.witnessLimit != h.witnessLimit {
		t.Errorf("the room is read as %d, %v", read.witnessLimit, err)
	}
}
