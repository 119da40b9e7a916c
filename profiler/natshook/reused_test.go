package natshook

import (
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// kettleOrder is a message whose publisher has given it an id.
type kettleOrder struct{ jetstream.Msg }

func (kettleOrder) Headers() nats.Header { return nats.Header{jetstream.MsgIDHeader: {"o-17"}} }
func (kettleOrder) Subject() string      { return "orders.new" }
func (kettleOrder) Data() []byte         { return []byte("kettle") }

// Releases have stored fingerprints, so this value must never change.
func TestFormulaOfAFingerprint(t *testing.T) {
	const want = "18949bf0167c9c58"
	if got := new(reader).fingerprint(kettleOrder{}); got != want {
		t.Errorf("the fingerprint is %q, want %q", got, want)
	}
}
