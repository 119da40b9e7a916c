package httphook

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// fieldByProtowire is firstField as the official library computes it.
func fieldByProtowire(b []byte) (number protowire.Number, size int, content []byte) {
	number, kind, tagSize := protowire.ConsumeTag(b)
	if kind == protowire.StartGroupType || kind == protowire.EndGroupType {
		return number, tagSize, nil
	}

	if _, _, size = protowire.ConsumeField(b); size < 0 {
		return 0, 0, nil
	}
	if kind == protowire.BytesType {
		content, _ = protowire.ConsumeBytes(b[tagSize:])
	}
	return number, size, content
}

func TestFirstFieldAgreesWithProtowire(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 100_000 {
		// Small bytes give valid lengths, and 0xff gives numbers that overflow.
		b := make([]byte, random.IntN(16))
		for i := range b {
			b[i] = []byte{byte(random.IntN(16)), byte(random.IntN(256)), 0xff}[random.IntN(3)]
		}

		number, size, content := fieldByProtowire(b)
		got := firstField(b)
		if got.number != int32(number) || got.size != size || !bytes.Equal(got.content, content) {
			t.Fatalf("firstField(%q) = %+v, want the number %d, the size %d and %q", b, got, number, size, content)
		}
	}
}
