package ha_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
	inst "github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// A hand-over waits for a job, and a run waits for the next master. So the job must not go on waiting for the run.
func TestWaitDoesNotHoldUpAHandOver(t *testing.T) {
	t.Parallel()
	type caller func(context.Context, *hatest.Instance, func(context.Context))
	for name, row := range map[string]struct {
		stopTimeout string
		call        caller
	}{
		"Every": {"300", func(ctx context.Context, i *hatest.Instance, f func(context.Context)) {
			i.Every(ctx, time.Millisecond, func() { f(ctx) })
		}},
		"Do": {"600000", func(ctx context.Context, i *hatest.Instance, f func(context.Context)) {
			_ = i.Do(ctx, func(ctx context.Context) error { f(ctx); return nil })
		}},
		"OnMaster": {"600000", func(ctx context.Context, i *hatest.Instance, f func(context.Context)) {
			i.OnMaster(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { f(r.Context()) })).
				ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			began, handing := make(chan struct{}, 8), make(chan struct{})
			orders := flow.Define("orders", func(ctx context.Context, _ int) (int, error) {
				_, err := flow.Step(ctx, "charge", func(context.Context) (int, error) {
					began <- struct{}{}
					<-handing
					return 1, nil
				})
				if err != nil {
					return 0, err
				}
				return flow.Step(ctx, "ship", func(context.Context) (int, error) { return 2, nil })
			})
			c := cluster(t, 2, ha.Config{
				Workflows: []flow.Definition{orders},
				Set:       []string{"failover.workload.stop.timeout=" + row.stopTimeout},
			}, nil)
			old, waited := c.Master(), make(chan error, 1)
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			go row.call(ctx, old, func(ctx context.Context) {
				err := orders.Start(ctx, "o-17", 0)
				if err == nil {
					_, err = orders.Wait(ctx, "o-17")
				}
				waited <- err
			})
			<-began
			go old.Close()
			lab.Wait(t, "the hand-over begins", time.Minute, func() bool { return !old.Master() })
			close(handing)
			if err := <-waited; !errors.Is(err, ha.ErrNotMaster) {
				t.Fatalf("Wait has returned %v", err)
			}
			<-old.Done()
			if got, err := orders.Wait(t.Context(), "o-17"); got != 2 {
				t.Errorf("on the next master the run has ended with %d, %v", got, err)
			}
		})
	}
}

// Config.Work is called again only after the running jobs have returned. Nothing is served until then.
func TestNotReadyWhileFailedWorkWaitsForAJob(t *testing.T) {
	t.Parallel()
	fail := make(chan struct{})
	c := cluster(t, 1, ha.Config{Work: func(ctx context.Context, _ *inst.Master) error {
		select {
		case <-fail:
			return errors.New("the broker has gone")
		case <-ctx.Done():
			return nil
		}
	}}, nil)
	a := c.Master()
	must(t, a.Do(t.Context(), func(context.Context) error {
		fail <- struct{}{}
		lab.Wait(t, "the master says that it is not ready", time.Minute, func() bool {
			answer := httptest.NewRecorder()
			a.Ready().ServeHTTP(answer, new(http.Request))
			return answer.Code == http.StatusServiceUnavailable && strings.Contains(answer.Body.String(), "is ending")
		})
		return nil
	}))
	c.Master()
}
