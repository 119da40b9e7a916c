package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// keeper is a plugin that has nothing but a ledger.
type keeper struct{ l *ledger.Ledger }

func (k keeper) Ledger() *ledger.Ledger { return k.l }
func (keeper) Observe([]profiler.Event) {}

func masterOf(c *memory.Cluster, lose bool, plugins ...profiler.Plugin) (*profiler.Profiler, *ledger.Ledger) {
	l := ledger.New(c.Promote(lose))
	p, _ := profiler.New(profiler.Config{Plugins: append(plugins, keeper{l})})
	return p, l
}

func inMemory() *profiler.Profiler {
	p, _ := masterOf(new(memory.Cluster), false)
	return p
}

// effect calls an effect without a result.
func effect(ctx context.Context, name, id string, fn func(context.Context) error) error {
	_, err := profiler.Effect(ctx, name, id, func(ctx context.Context, _ string) (any, error) { return nil, fn(ctx) })
	return err
}

func succeed(context.Context) error { return nil }

var errClosed = errors.New("the carrier is closed")

func wantText(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("got the error %v, want one with %q", err, part)
	}
}

func TestTakeoverRepeatsOnlyTheEffectInDoubt(t *testing.T) {
	p, takeover := profilertest.New(t)
	var calls []string
	handle := func(ctx context.Context) (err error) {
		for _, name := range []string{"charge", "ship"} {
			_, err = profiler.Effect(ctx, name, "", func(ctx context.Context, key string) (any, error) {
				if calls = append(calls, name+" "+key); len(calls) == 2 {
					p = takeover()
					<-ctx.Done()
				}
				return nil, nil
			})
		}
		return err
	}

	if err := p.Workflow("orders").Deliver(t.Context(), "o-17", handle); !errors.Is(err, delivery.ErrUnrecorded) {
		t.Fatalf("the deposed master has returned %v", err)
	}

	for range 2 {
		if err := p.Workflow("orders").Deliver(t.Context(), "o-17", handle); err != nil {
			t.Fatal(err)
		}
	}
	profilertest.Equal(t, calls, calls[0], calls[1], calls[1])
}

func TestPermanentErrorOfAnEffectSelectsTheSameBranchEachTime(t *testing.T) {
	c := new(memory.Cluster)
	p, l := masterOf(c, false)
	errDeclined, outcome := errors.New("declined"), errClosed
	var calls []string

	handle := func(ctx context.Context) error {
		call := func(name string, err error) error {
			return effect(ctx, name, "", func(context.Context) error { calls = append(calls, name); return err })
		}
		err := call("card", profiler.Permanent(fmt.Errorf("bank: %w", errDeclined)))
		if !profiler.IsPermanent(err) || !errors.Is(err, errDeclined) {
			t.Errorf("the card has returned %v", err)
		}
		_ = call("invoice", nil)
		return call("ship", outcome)
	}

	deliver := func() error { return p.Workflow("orders").Deliver(t.Context(), "o-17", handle) }
	_ = deliver()
	outcome = profiler.Permanent(errClosed)

	for range 2 {
		if err := deliver(); !profiler.IsPermanent(err) || !errors.Is(err, errClosed) {
			t.Fatalf("got %v", err)
		}
	}

	outcome = nil
	if err := errors.Join(l.Retry("o-17"), deliver()); err != nil {
		t.Fatal(err)
	}
	profilertest.Equal(t, calls, "card", "invoice", "ship", "ship", "ship")
}

// An errgroup ends its context with the first error, and package net/http returns that cause.
func TestPermanentErrorOfOtherWorkIsNotFinal(t *testing.T) {
	orders := inMemory().Workflow("orders")
	request := func(ctx context.Context, group context.CancelCauseFunc) error {
		group(profiler.Permanent(errClosed))
		<-ctx.Done()
		r, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://127.0.0.1:1", nil)
		_, err := new(http.Transport).RoundTrip(r)
		return err
	}

	ship := func(ctx context.Context, group context.CancelCauseFunc) error {
		return effect(ctx, "ship", "", func(ctx context.Context) error { return request(ctx, group) })
	}

	for id, first := range map[string]func(id string) error{
		"another message ends the handler": func(id string) error {
			ctx, group := context.WithCancelCause(t.Context())
			return orders.Deliver(ctx, id, func(ctx context.Context) error { return request(ctx, group) })
		},
		"another message ends an effect": func(id string) error {
			ctx, group := context.WithCancelCause(t.Context())
			return orders.Deliver(ctx, id, func(ctx context.Context) error { return ship(ctx, group) })
		},
		"another effect ends an effect": func(id string) error {
			return orders.Deliver(t.Context(), id, func(ctx context.Context) error {
				ctx, group := context.WithCancelCause(ctx)
				return ship(ctx, group)
			})
		},
	} {
		if err := first(id); err == nil || profiler.IsPermanent(err) {
			t.Errorf("%s: got %v, want an error that is not permanent", id, err)
		}
		again := func(ctx context.Context) error { return effect(ctx, "ship", "", succeed) }
		if err := orders.Deliver(t.Context(), id, again); err != nil {
			t.Errorf("%s: the next delivery has returned %v", id, err)
		}
	}
}

// errorList is an error that cannot be compared.
type errorList []string

func (e errorList) Error() string { return strings.Join(e, ", ") }

func TestPermanentErrorDoesNotEndTheWorkThatIsJoinedToIt(t *testing.T) {
	p := inMemory()
	orders, parts := p.Workflow("orders"), p.Workflow("parts")
	type call func(ctx context.Context, name string, fn func(context.Context) error) error
	asEffect := func(ctx context.Context, name string, fn func(context.Context) error) error {
		return effect(ctx, name, "", fn)
	}
	asMessage := func(ctx context.Context, name string, fn func(context.Context) error) error {
		return parts.Deliver(ctx, profiler.ID(ctx)+"/"+name, fn)
	}
	refuse := func(context.Context) error { return profiler.Permanent(errClosed) }
	for kind, do := range map[string]call{"effects": asEffect, "messages": asMessage} {
		var outcome error
		refunds := 0
		refund := func(context.Context) error { refunds++; return outcome }
		both := func(ctx context.Context) error {
			return errors.Join(do(ctx, "ship", refuse), do(ctx, "refund", refund))
		}
		for id, handle := range map[string]func(context.Context) error{
			kind + " in a handler": both,
			kind + " in an effect": func(ctx context.Context) error { return asEffect(ctx, "both", both) },
		} {
			refunds = 0
			for _, outcome = range []error{errors.New("the bank is busy"), errorList{"no route"}, nil} {
				if err := orders.Deliver(t.Context(), id, handle); profiler.IsPermanent(err) != (outcome == nil) {
					t.Errorf("%s: after the outcome %v, IsPermanent is %t", id, outcome, outcome != nil)
				}
			}
			if refunds != 3 {
				t.Errorf("%s: the refund was tried %d times, want 3", id, refunds)
			}
		}

		outcome = errors.New("the bank is busy")
		for id, handle := range map[string]func(context.Context) error{
			kind + " marked together": func(ctx context.Context) error { return profiler.Permanent(both(ctx)) },
			kind + " with a failure that is ignored": func(ctx context.Context) error {
				_ = do(ctx, "refund", refund)
				return errors.Join(do(ctx, "ship", refuse), errors.New("a remark"))
			},
			kind + " cancelled by the handler": func(ctx context.Context) error {
				ctx, cancel := context.WithCancel(ctx)
				err := do(ctx, "ship", refuse)
				cancel()
				return errors.Join(err, do(ctx, "refund", refund))
			},
		} {
			if err := orders.Deliver(t.Context(), id, handle); !profiler.IsPermanent(err) {
				t.Errorf("%s: got %v, want a permanent error", id, err)
			}
		}
	}
}

func TestMisuseIsRefusedBeforeAnythingRuns(t *testing.T) {
	p, _ := profilertest.New(t)
	orders := p.Workflow("orders")
	never := func(context.Context) error { t.Error("it has run"); return nil }
	inside := func(fn func(context.Context) error) error { return orders.Deliver(t.Context(), "o-17", fn) }
	wantText(t, effect(t.Context(), "ship", "", never), "belongs to no message")
	wantText(t, effect(t.Context(), "ship", "", never), "a request with GET")
	wantText(t, p.Service("orders").Deliver(t.Context(), "o-17", never), "Profiler.Workflow")
	wantText(t, orders.Deliver(t.Context(), strings.Repeat("x", 701), never), "700 bytes")
	wantText(t, inside(func(ctx context.Context) error {
		return effect(ctx, "ship", strings.Repeat("x", 201), never)
	}), "200")

	wantText(t, inside(func(ctx context.Context) error {
		return p.Producer("send", profiler.Fence()).Do(ctx, "parcel-1", never)
	}), "inside profiler.Effect")
	wantText(t, inside(func(ctx context.Context) error {
		return errors.Join(effect(ctx, "ship", "1", succeed), effect(ctx, "ship", "1", never))
	}), "an id of its own")
	wantText(t, p.Workflow("http").Do(t.Context(), "o-18", func(ctx context.Context) error {
		return orders.Deliver(ctx, "o-18", never)
	}), "another hook")

	wantText(t, inside(func(ctx context.Context) error { return orders.Deliver(t.Context(), profiler.ID(ctx), never) }),
		"under way")
	var late context.Context
	_ = inside(func(ctx context.Context) error { late = context.WithoutCancel(ctx); return nil })
	wantText(t, effect(late, "mail", "", never), "has returned")
}

func resultOf[T any](t *testing.T, orders *profiler.Step, id string, value T) (result T, calls int, err error) {
	_ = orders.Deliver(t.Context(), id, func(ctx context.Context) error {
		result, err = profiler.Effect(ctx, "charge", "", func(context.Context, string) (T, error) {
			calls++
			return value, nil
		})
		return errClosed
	})
	return result, calls, err
}

func TestResultNeverChangesInSilence(t *testing.T) {
	orders := inMemory().Workflow("orders")
	type opaque struct{ number int }
	type receipt struct {
		Number int
		secret string
	}
	if _, calls, err := resultOf(t, orders, "opaque", []*opaque{{1}}); calls != 0 {
		t.Error("an effect has run whose result would be lost")
	} else {
		wantText(t, err, "no exported field")
	}

	if got, _, err := resultOf(t, orders, "o-1", receipt{1, ""}); got != (receipt{Number: 1}) || err != nil {
		t.Errorf("the first call has returned %v, %v", got, err)
	}
	_, _, err := resultOf(t, orders, "o-1", struct{ No int }{})
	wantText(t, err, `"Number"`)

	_, _, err = resultOf(t, orders, "o-1", struct{ Number string }{})
	wantText(t, err, "Number")

	_, _, err = resultOf[any](t, orders, "hidden", opaque{1})
	wantText(t, err, "no exported field")
}

func TestMessageHasAThousandEffects(t *testing.T) {
	orders, calls := inMemory().Workflow("orders"), 0
	for range 2 {
		wantText(t, orders.Deliver(t.Context(), "o-17", func(ctx context.Context) (err error) {
			for i := 0; err == nil; i++ {
				err = effect(ctx, "ship", strconv.Itoa(i), func(context.Context) error { calls++; return nil })
			}
			return err
		}), "1000 effects")
	}
	if calls != 1000 {
		t.Errorf("%d effects have run", calls)
	}
}

// countingStore counts the writes of records.
type countingStore struct {
	*memory.Store
	writes int
}

func (s *countingStore) Save(r *record.Record) error {
	s.writes++
	return s.Store.Save(r)
}

func TestLongRecordIsWrittenOnceForEachEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(memory.Cluster)
		store := &countingStore{Store: c.Promote(false)}
		p, _ := profiler.New(profiler.Config{Plugins: []profiler.Plugin{keeper{ledger.New(store)}}})
		err := p.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) (err error) {
			for i := 0; i < 1000 && err == nil; i++ {
				err = effect(ctx, "ship", strconv.Itoa(i), succeed)
			}
			time.Sleep(10 * time.Millisecond)
			if r := c.Records()[0]; r.Has(record.EffectBegun) {
				t.Error("the end of the last effect is not written")
			}
			return err
		})
		if err != nil || store.writes > 1110 {
			t.Errorf("%d writes, error %v", store.writes, err)
		}
		time.Sleep(time.Hour)
	})
}

func TestStepsInsideADeliveryKeepTheirEventsAndOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ear := new(profilertest.Ear)
		p, _ := masterOf(new(memory.Cluster), false, ear)
		go func() { _ = p.Run(t.Context()) }()
		send := p.Producer("send", profiler.Fence(), profiler.Timeout(time.Second))
		err := p.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
			_ = p.Service("check").Do(ctx, "", succeed)
			return effect(ctx, "ship", "", func(ctx context.Context) error {
				return send.Do(ctx, "parcel-1", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
			})
		})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		const late = " failed: context deadline exceeded"
		profilertest.Equal(t, profilertest.Ends(t, p, ear),
			"o-17 check completed", "o-17 send"+late, "o-17 ship"+late, "o-17 orders"+late)
	})
}

// A handler that goes on after the refusal, or calls it final, must not end the message.
func TestPlannedStopLetsEffectsFinishAndBeginsNone(t *testing.T) {
	for _, verdict := range []error{nil, profiler.Permanent(errClosed)} {
		synctest.Test(t, func(t *testing.T) {
			c := new(memory.Cluster)
			p, l := masterOf(c, false)
			errHandover := errors.New("handed over")
			work, handOver := context.WithCancelCause(context.WithValue(t.Context(), ledger.HandoverKey{}, errHandover))
			var calls []string

			handle := func(ctx context.Context) error {
				group, cancel := context.WithCancel(ctx)
				defer cancel()
				var all sync.WaitGroup

				for i, name := range []string{"charge", "ship"} {
					all.Go(func() {
						time.Sleep(time.Duration(i) * 2 * time.Second)
						if effect(group, name, "", func(ctx context.Context) error {
							calls = append(calls, name)
							time.Sleep(5 * time.Second)
							return ctx.Err()
						}) != nil {
							cancel()
						}
					})
				}

				all.Wait()
				return verdict
			}

			time.AfterFunc(time.Second, func() { l.Drain(9 * time.Second); handOver(errHandover) })
			err := p.Workflow("orders").Deliver(work, "o-17", handle)
			if !errors.Is(err, ledger.ErrStopping) || profiler.IsPermanent(err) {
				t.Errorf("got %v", err)
			}

			p, _ = masterOf(c, true)
			if err := p.Workflow("orders").Deliver(t.Context(), "o-17", handle); !errors.Is(err, verdict) {
				t.Errorf("the next master has returned %v", err)
			}
			profilertest.Equal(t, calls, "charge", "ship")
			time.Sleep(time.Hour)
		})
	}
}

func TestRefusedEffectDoesNotWaitForEverForOneThatNeedsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(memory.Cluster)
		p, _ := masterOf(c, false)
		err := p.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
			return effect(ctx, "download", "", func(context.Context) error {
				c.BeforeCommit = func() error { return errClosed }
				return effect(ctx, "upload", "", succeed) // with the handler's context, so it counts as parallel
			})
		})
		if !errors.Is(err, delivery.ErrUnrecorded) {
			t.Errorf("got %v", err)
		}
		time.Sleep(time.Hour)
	})
}

func TestCancelInterruptsTheHandlerAndStaysUntilARetry(t *testing.T) {
	p, l := masterOf(new(memory.Cluster), false)
	orders := p.Workflow("orders")
	err := orders.Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		return effect(ctx, "ship", "", func(ctx context.Context) error {
			if err := l.Cancel("o-17"); err != nil {
				t.Error(err)
			}
			<-ctx.Done()
			return ctx.Err()
		})
	})
	for _, err := range []error{err, orders.Deliver(t.Context(), "o-17", succeed)} {
		if !profiler.IsPermanent(err) || !errors.Is(err, delivery.ErrCancelled) {
			t.Errorf("got %v", err)
		}
	}
	if err := errors.Join(l.Retry("o-17"), orders.Deliver(t.Context(), "o-17", succeed)); err != nil {
		t.Error(err)
	}
}

func TestResumePausesDoubleAndSpareTheMessagesOfAdapters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := inMemory().Workflow("orders")
		fail := func(ctx context.Context) error { return errors.Join(effect(ctx, "charge", "", succeed), errClosed) }
		_ = orders.Deliver(delivery.WithExchange(t.Context(), new(delivery.Exchange)), "request", fail)
		_ = orders.Deliver(t.Context(), "o-17", func(context.Context) error { return errClosed })
		ctx, stop := context.WithTimeout(t.Context(), 200*time.Second)
		defer stop()
		var pauses []int
		last := time.Now()

		err := orders.Resume(ctx, func(ctx context.Context) error {
			if id := profiler.ID(ctx); id != "o-17" {
				t.Errorf("%s was resumed", id)
			}
			pauses, last = append(pauses, int(time.Since(last)/time.Second)), time.Now()
			panic(errClosed)
		})
		if want := []int{1, 2, 4, 8, 16, 32, 64, 64}; err != nil || !slices.Equal(pauses, want) {
			t.Errorf("got the pauses %v and the error %v, want %v", pauses, err, want)
		}
	})
}

// Two workers get the same list of due messages, and one of them may reach a message after the other has tried it.
func TestWorkersThatResumeShareThePauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, l := masterOf(new(memory.Cluster), false)
		_ = p.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
			return errors.Join(effect(ctx, "charge", "", succeed), errClosed)
		})
		begin := &call.Begin{Resume: true, Workflow: "orders", Message: "o-17"}
		for _, want := range []ledger.AnswerState{ledger.Gone, ""} {
			a, err := l.NewSession().Call(begin)
			if err != nil || a.State != want {
				t.Errorf("got the state %q and the error %v, want %q", a.State, err, want)
			}
			time.Sleep(time.Second)
		}
	})
}

// If the program takes longer to start than any pause lasts, the message that kills it is always due.
func TestSuspectWithTheFewestCrashesIsResumedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, l := masterOf(new(memory.Cluster), false)
		ids := []string{"o-1", "o-2", "o-3", "poison"}
		for i, id := range ids {
			for range 2 + i {
				dying := l.NewSession()
				_, _ = dying.Call(&call.Begin{Workflow: "orders", Message: id})
				dying.Close()
			}
		}

		time.Sleep(2 * time.Minute)
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		var order []string

		_ = p.Workflow("orders").Resume(ctx, func(ctx context.Context) error {
			order = append(order, profiler.ID(ctx))
			time.Sleep(3 * time.Second)
			order = append(order, profiler.ID(ctx))
			return nil
		})
		profilertest.Equal(t, order, slices.Sorted(slices.Values(slices.Repeat(ids, 2)))...)
	})
}

func TestOnceAndDeliverRecogniseEachOthersIDs(t *testing.T) {
	p, takeover := profilertest.New(t)
	never := func(context.Context) error { t.Error("it has run"); return nil }
	err := errors.Join(
		p.Workflow("orders", profiler.Once()).Do(t.Context(), "o-1", succeed),
		p.Workflow("orders").Deliver(t.Context(), "o-2", succeed),
		p.Workflow("audit").Deliver(t.Context(), "o-2", succeed))
	p = takeover()
	if err = errors.Join(err, p.Workflow("orders").Deliver(t.Context(), "o-1", never)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"orders", "audit"} {
		wantText(t, p.Workflow(name, profiler.Once()).Do(t.Context(), "o-2", never), "is done")
	}
}

func TestOnceRefusesAMessageThatIsBeingDelivered(t *testing.T) {
	p, _ := profilertest.New(t)
	once := func(name string) error { return p.Workflow(name, profiler.Once()).Do(t.Context(), "o-1", succeed) }
	for _, name := range []string{"orders", "audit"} { // the second has a key of its own
		err := p.Workflow(name).Deliver(t.Context(), "o-1", func(context.Context) error {
			wantText(t, once(name), "is under way")
			return errors.Join(once("beside "+name), errClosed)
		})
		if err == nil || err.Error() != errClosed.Error() {
			t.Errorf("%s: got %v, want only the handler's own error", name, err)
		}
	}
	if err := once("audit"); err != nil {
		t.Errorf("after the delivery has failed: %v", err)
	}
}

func TestFailuresAndBodiesGoBeforeIDs(t *testing.T) {
	c := &memory.Cluster{Limits: ledger.Limits{Finished: 100, Bodies: 3000}}
	p, _ := masterOf(c, false)
	request := func(id string, err error) *delivery.Exchange {
		x := new(delivery.Exchange)
		_ = p.Workflow("orders").Deliver(delivery.WithExchange(t.Context(), x), id, func(context.Context) error {
			x.Reply = delivery.Reply{Head: []byte("201"), Body: make([]byte, 1000)}
			return err
		})
		return x
	}

	for i := range 1000 {
		request(fmt.Sprint("invalid-", i), errClosed)
	}
	if n := len(c.Records()); n != 10 {
		t.Errorf("%d failures are kept", n)
	}

	request("o-0", nil)
	p, _ = masterOf(c, true)
	for i := range 3 {
		request(fmt.Sprint("o-", i+1), nil)
	}

	for id, size := range map[string]int{"o-0": 0, "o-1": 1000} {
		x := request(id, nil)
		if r := x.Stored; !x.Replayed || string(r.Head) != "201" || len(r.Body) != size || r.Cut != (size == 0) {
			t.Errorf("%s: replayed %v, head %q, %d bytes of body, cut %v", id, x.Replayed, r.Head, len(r.Body), r.Cut)
		}
	}
}

// expiringStore has a lease that is never renewed.
type expiringStore struct {
	*memory.Store
	until time.Time
}

func (s expiringStore) Lease() time.Duration { return time.Until(s.until) }

func TestHandlersContextEndsWithTheLease(t *testing.T) {
	for _, timeout := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			store := expiringStore{new(memory.Cluster).Promote(false), time.Now().Add(time.Second)}
			p, _ := profiler.New(profiler.Config{Plugins: []profiler.Plugin{keeper{ledger.New(store)}}})
			orders := p.Workflow("orders", profiler.Timeout(timeout))
			err := orders.Deliver(t.Context(), "o-17", func(ctx context.Context) error {
				return effect(ctx, "ship", "", func(ctx context.Context) error {
					request, cancel := context.WithTimeout(ctx, time.Hour)
					defer cancel()
					<-request.Done()
					return profiler.Permanent(request.Err())
				})
			})
			wantText(t, err, "the permission to work has expired")
			if late := time.Since(store.until); late != 0 || profiler.IsPermanent(err) {
				t.Errorf("with the timeout %v, the delivery ended %v after the lease, with %v", timeout, late, err)
			}
		})
	}
}
