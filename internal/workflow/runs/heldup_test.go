package runs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
)

// The run was stored by release 0.2.0, or by another program. The new step n begins before the completed ones.
func TestHeldUpReplayGoesOnAfterARelease(t *testing.T) {
	for _, heldBy := range []string{"lock", "rate"} {
		for _, code := range []string{"", "earlier"} {
			synctest.Test(t, func(t *testing.T) {
				var s ledger
				pace := func(ctx context.Context) error { time.Sleep(4 * time.Second); return ctx.Err() }
				l, _, deploy := deployed(t, seq(s.step("a", nil), s.step("b", nil), nap))
				time.Sleep(time.Second)
				rec, _ := l.master().store.load("flow/w/1")
				rec.Code = code
				_, err := l.master().store.save(rec)
				l.succeed(err)
				deploy(func(ctx context.Context) error {
					group, cancel := context.WithCancel(ctx)
					done := make(chan error, 1)
					go func() { defer cancel(); done <- s.step("n", nil)(ctx) }()
					if heldBy == "lock" {
						return errors.Join(<-done, seq(s.step("a", nil), s.step("b", nil), nap)(ctx))
					}
					return errors.Join(seq(pace, s.step("a", nil), pace, s.step("b", nil))(group), <-done)
				})
				l.expect(&s, "done", "a#1 b#1 n#1")
			})
		}
	}
}

func TestSleepsOutlastTheirDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _, _ := deployed(t, func(ctx context.Context) (err error) {
			ctx, stop := context.WithTimeout(ctx, 5*time.Second)
			defer stop()
			for i := 0; i < 6 && err == nil; i++ {
				_, err = flow.Step(ctx, "mail", func(context.Context) (string, error) { return "sent", nil })
				err = errors.Join(err, flow.Sleep(ctx, 2*time.Second))
			}
			return err
		})
		l.expect(&ledger{}, "done", "")
	})
}
