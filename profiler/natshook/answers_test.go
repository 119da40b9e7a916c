package natshook

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

func TestMessageOfADeadMasterThatHoldsOthersBackIsReported(t *testing.T) {
	var a answers
	info := &jetstream.ConsumerInfo{NumPending: 5, NumAckPending: 1, Config: jetstream.ConsumerConfig{MaxAckPending: 1}}
	if a.check(info, false) == nil {
		t.Error("nothing is reported")
	}
	if err := a.check(info, true); err != nil {
		t.Errorf("with a slow handler: %v", err)
	}
	a.note(1, nil)
	if err := a.check(info, false); err != nil {
		t.Errorf("in the pause of a failing message: %v", err)
	}
}
