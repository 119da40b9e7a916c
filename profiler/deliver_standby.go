package profiler

import (
	"context"
	"fmt"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// standby makes a command that was started in warm standby wait until its instance is master. A nil *standby never
// waits. The answer of the instance is requested only once and then kept, because such a command is stopped when its
// instance ceases to be master.
type standby struct {
	request  sync.Once
	answered chan struct{} // closed when the instance has answered
	err      error
}

func newStandby() *standby {
	if !stream.Standby() {
		return nil
	}
	return &standby{answered: make(chan struct{})}
}

// wait returns nil once the command may work.
func (s *standby) wait(ctx context.Context) error {
	if s == nil {
		return nil
	}

	s.request.Do(func() {
		go func() {
			defer close(s.answered)
			s.err = awaitMastership(context.WithoutCancel(ctx))
		}()
	})

	select {
	case <-s.answered:
	case <-ctx.Done():
	}

	// The instance's answer has priority if ctx has ended too.
	select {
	case <-s.answered:
		return s.err
	default:
		return fmt.Errorf("wait for mastership: %w", ctx.Err())
	}
}

// awaitMastership blocks until the instance that has started this program is master.
func awaitMastership(ctx context.Context) error {
	if _, err := stream.Get(ctx, stream.Socket(), "/v1/wait"); err != nil {
		return fmt.Errorf("wait for mastership: %w", err)
	}
	return nil
}
