package natshook

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func TestMessageOfADeadMasterThatHoldsOthersBackIsReported(t *testing.T) {
	var a ackWatch
	info := &jetstream.ConsumerInfo{NumPending: 5, NumAckPending: 1, Config: jetstream.ConsumerConfig{MaxAckPending: 1}}
	if a.check(info, false) == nil {
		t.Error("nothing is reported")
	}
	if err := a.check(info, true); err != nil {
		t.Errorf("with a slow handler: %v", err)
	}
	info.Config.BackOff = []time.Duration{time.Second, time.Hour}
	if err := a.check(info, false); err == nil || !strings.Contains(err.Error(), "BackOff of up to 1h") {
		t.Errorf("with a BackOff: %v", err)
	}
	a.note(1, nil)
	if err := a.check(info, false); err != nil {
		t.Errorf("in the pause of a failing message: %v", err)
	}
}
