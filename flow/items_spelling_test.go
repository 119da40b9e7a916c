package flow

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/describe"
)

// Each Map over the output of json.Marshal pays for this digest, also if it is never replayed.
func TestPlainDigestDoesNotAllocateForEachEscape(t *testing.T) {
	const repeats = 1000
	plain := describe.Value(json.RawMessage(strings.Repeat(`<p>\\u0026`, repeats)))
	text := describe.Value(json.RawMessage(strings.Repeat(`\u003cp\u003e\\u0026`, repeats)))

	var got string
	allocations := testing.AllocsPerRun(3, func() { got = plainDigest(text, "") })

	if want := digestOfText(plain); got != want {
		t.Errorf("the digest is %s, want %s", got, want)
	}
	if allocations >= repeats {
		t.Errorf("the digest takes %.0f allocations, want fewer than %d", allocations, repeats)
	}
}
