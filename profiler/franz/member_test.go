package franz

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// kfake cannot remove a member of such a group, so the test plays the rival. That takes the id back after the join.
func TestFormerMemberIsRemovedOnlyBeforeTheFirstJoin(t *testing.T) {
	t.Parallel()
	k := newTopic(t)
	ctx, stop := context.WithTimeout(t.Context(), 40*time.Second)
	defer stop()
	var removals, laterRefusals atomic.Int32
	var hasJoined atomic.Bool
	k.broker.Control(func(request kmsg.Request) (kmsg.Response, error, bool) {
		k.broker.KeepControl()
		switch response := request.ResponseKind().(type) {
		case *kmsg.LeaveGroupResponse:
			removals.Add(1)
			return response, nil, true
		case *kmsg.ConsumerGroupHeartbeatResponse:
			if hasJoined.Load() && laterRefusals.Add(1) == 10 {
				stop()
			}
			response.ErrorCode = kerr.UnreleasedInstanceID.Code
			return response, nil, removals.Load() == 0 || hasJoined.Load()
		}
		return nil, nil, false
	})
	p, _ := profilertest.New(t)
	err := Consume(ctx, p.Workflow("orders"), Options{}, nil, inGroup(
		kgo.SeedBrokers(k.broker.ListenAddrs()...),
		kgo.ServerSideBalancer(),
		kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { hasJoined.Store(true) }),
	)...)
	if err != nil || removals.Load() != 1 || laterRefusals.Load() < 10 {
		t.Errorf("%d removals, and %d refusals after the join: %v", removals.Load(), laterRefusals.Load(), err)
	}
}
