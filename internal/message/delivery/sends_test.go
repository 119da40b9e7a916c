package delivery

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/failure"
)

func TestWaitForASendEndsWithTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cause := failure.Permanent(errors.New("other work has failed"))
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Minute, cause)
		defer cancel()

		err := AwaitSends(ctx, func(ctx context.Context) error {
			BeginSend(ctx, nil, func(ctx context.Context) { <-ctx.Done() })
			return nil
		})
		if !strings.Contains(fmt.Sprint(err), cause.Error()) || failure.IsPermanent(err) {
			t.Errorf("the error = %v, want an ordinary one with the cause of the context", err)
		}
	})
}

func TestOrdinaryErrorAwaitsNoSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timeout := errors.New("the broker does not answer")
		err := AwaitSends(t.Context(), func(ctx context.Context) error {
			BeginSend(ctx, nil, nil)
			return timeout
		})
		if !errors.Is(err, timeout) {
			t.Errorf("the error = %v, want %v", err, timeout)
		}
	})
}
