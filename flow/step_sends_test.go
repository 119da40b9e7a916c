package flow_test

import (
	"context"
	"errors"
	"testing"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/flow/flowtest"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

func TestStepIsTriedAgainIfItsOpenSendFails(t *testing.T) {
	outcomes := []error{errors.New("the broker has refused it"), nil}
	tries := 0
	publish := func(ctx context.Context) (int, error) {
		var send *delivery.Send
		send = delivery.BeginSend(ctx, nil, func(context.Context) { send.End(outcomes[tries-1]) })
		tries++
		return tries, nil
	}

	w := flow.Define("w", func(ctx context.Context, _ int) (int, error) { return flow.Step(ctx, "publish", publish) })
	if got, err := flowtest.Run(t, w, 0); got != 2 || err != nil {
		t.Errorf("the run ends with the try %d and the error %v, want the second try", got, err)
	}
}
