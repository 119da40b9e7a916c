package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// deliverTwo delivers two messages, so that a test sees whether a warning is repeated.
func (s *stage) deliverTwo(handle func(context.Context) error) {
	for _, id := range []string{"o-1", "o-2"} {
		_ = s.profiler.Workflow("orders", profiler.Attempts(1)).Deliver(s.Context(), id, handle)
	}
}

// leakyUpsert has the usual mistake: it returns true only in the run in which its effect is not skipped.
func leakyUpsert(ctx context.Context) (isNew bool) {
	_ = effect(ctx, "upsert", "", func(context.Context) error { isNew = true; return nil })
	return isNew
}

// failingOnce returns the function of an effect that succeeds at its second try.
func failingOnce() func(context.Context) error {
	next := errClosed
	return func(context.Context) error {
		defer func() { next = nil }()
		return next
	}
}

func TestRehearsalWarnsOnceOfEachDroppedCall(t *testing.T) {
	calls := map[string]func(context.Context) error{
		"voucher": func(ctx context.Context) error { return effect(ctx, "voucher", profiler.ID(ctx), succeed) },
		"rows":    func(ctx context.Context) error { return profiler.Each(ctx, "rows", upTo(0), 1, nil) },
	}
	for name, call := range calls {
		onStage(t, func(s *stage) {
			s.deliverTwo(func(ctx context.Context) error {
				if leakyUpsert(ctx) {
					if err := call(ctx); err != nil {
						return err
					}
				}
				return s.chargeAndShip(ctx)
			})
			s.wantLog(fmt.Sprintf("at the effect %q, and has never called it again", name), 1)
			s.wantLog("WARN", 1)
		})
	}
}

func TestRehearsalWarnsOfADroppedRefund(t *testing.T) {
	onStage(t, func(s *stage) {
		s.deliverTwo(func(ctx context.Context) error {
			isRejected := false
			err := effect(ctx, "ship", "", func(context.Context) error { isRejected = true; return errRejected })
			if isRejected {
				_ = profiler.Undo(ctx, "refund", "", func(context.Context, string) error { return nil })
			}
			return err
		})
		s.wantLog(`at the effect "refund", and has never called it again`, 1)
	})
}

func TestRehearsalWarnsOfAnotherOutcome(t *testing.T) {
	other := profiler.Permanent(errors.New("other"))
	for want, ends := range map[string]struct{ first, replay error }{
		`after the effect "upsert": it was a success, and is now the error`: {nil, errClosed},
		`it was the permanent error "other", and is now a success`:          {other, nil},
		`the permanent error differs`:                                       {other, errRejected},
	} {
		onStage(t, func(s *stage) {
			s.deliverTwo(func(ctx context.Context) error {
				if leakyUpsert(ctx) {
					return ends.first
				}
				return ends.replay
			})
			s.wantLog(want, 1)
		})
	}
}

func TestRehearsalWarnsOfAnotherResponseInTheSameBuffer(t *testing.T) {
	onStage(t, func(s *stage) {
		exchange := &delivery.Exchange{MayRestart: true}
		ctx := delivery.WithExchange(s.Context(), exchange)
		err := s.profiler.Workflow("orders").Deliver(ctx, "o-17", func(ctx context.Context) error {
			exchange.Reply.Body = fmt.Append(exchange.Reply.Body[:0], "user-", s.runs.Add(1))
			return s.chargeAndShip(ctx)
		})
		s.wantDone(err, 3, 2)
		s.wantLog(`the response differs in a replay after the effect "ship": it was "user-2", and is now "user-3"`, 1)
	})
}

func TestRehearsalAcceptsEffectsInAnyOrder(t *testing.T) {
	orders := [][]string{{"a", "b", "c"}, {"a", "c", "b"}, {"c", "a", "b"}, {"b", "c", "a"}}
	onStage(t, func(s *stage) {
		err := s.deliver(func(ctx context.Context) error { return s.effects(ctx, orders[s.runs.Load()-1]...) })
		s.wantDone(err, 4, 3)
		s.wantLog("WARN", 0)
	})

	// The second run meets a rejection first, and so never reaches the effect at which the first was interrupted.
	onStage(t, func(s *stage) {
		_ = s.deliver(func(ctx context.Context) error {
			if s.runs.Load() == 1 {
				return s.effects(ctx, "a", "b")
			}
			_ = s.effects(ctx, "a")
			return effect(ctx, "c", "", func(context.Context) error { return errRejected })
		})
		s.wantLog("begins again", 2)
		s.wantLog("WARN", 0)
	})
}

func TestRehearsalWarnsOfATemporaryFile(t *testing.T) {
	for name, warnings := range map[string]int{
		"report.csv":                1,
		"render-1/report.csv":       1,
		"scratch/report.csv":        1,
		"project/out/report.csv":    0,
		"TestShop17/001/report.csv": 0,
	} {
		root := t.TempDir()
		t.Setenv("TMPDIR", root)
		for _, older := range []string{"scratch", "project/cmd"} {
			if err := os.MkdirAll(filepath.Join(root, older), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		t.Chdir(filepath.Join(root, "project", "cmd"))

		path := filepath.Join(root, name)
		render := func(context.Context, string) (map[string][]string, error) {
			err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600))
			return map[string][]string{"files": {filepath.Join(root, "remote.csv"), path}}, err
		}
		onStage(t, func(s *stage) {
			s.deliverTwo(func(ctx context.Context) error {
				_, err := profiler.Effect(ctx, "render", "", render)
				return err
			})
			s.wantLog(fmt.Sprintf(`"render" names the temporary file %q`, path), warnings)
			s.wantLog("WARN", warnings)
			s.wantLog("begins again", 2)
		})
	}
}

func TestMessageWithASecondTryIsNotRehearsed(t *testing.T) {
	onStage(t, func(s *stage) {
		reserve := failingOnce()
		err := s.deliver(func(ctx context.Context) error {
			if effect(ctx, "reserve", "", reserve) != nil {
				_ = effect(ctx, "reserve", "", reserve)
			}
			return s.chargeAndShip(ctx)
		})
		s.wantDone(err, 1, 2)
		s.wantLog("WARN profiler: rehearsal: the message is not rehearsed", 1)
		s.wantLog(`"reserve" succeeds at its first try`, 1)
	})
}

func TestRehearsalSaysWhatItHasLeftOut(t *testing.T) {
	for want, handle := range map[string]func(context.Context) error{
		"the message is not rehearsed, because the handler has completed no new effect": succeed,
		"the message is not rehearsed, because the handler has failed":                  failingOnce(),

		"the message is not rehearsed, because an effect or an undo has failed": func(ctx context.Context) error {
			_ = effect(ctx, "mail", "", failingOnce())
			return nil
		},
		"the work after the handler's last restart is not rehearsed": func(ctx context.Context) error {
			_ = effect(ctx, "charge", "", succeed)
			_ = effect(ctx, "mail", "", failingOnce())
			return nil
		},
	} {
		onStage(t, func(s *stage) {
			_ = s.deliver(handle)
			s.wantLog(want, 1)
		})
	}
}

func TestRehearsalSaysThatAPanicHasEndedIt(t *testing.T) {
	onStage(t, func(s *stage) {
		defer func() {
			_ = recover()
			s.wantLog("last restart is not rehearsed, because the handler has panicked", 1)
		}()

		_ = s.deliver(func(ctx context.Context) error {
			if !leakyUpsert(ctx) {
				panic("no customer")
			}
			return s.chargeAndShip(ctx)
		})
	})
}

func TestRehearsalSaysWhyAnUndoHasFailed(t *testing.T) {
	for name, want := range map[string]string{
		"charge": `the undo "charge" has failed: an effect or an earlier undo has the same name and id`,
		"refund": `the undo "refund" has failed: ` + errClosed.Error(),
	} {
		// The warning must appear whether the handler returns the undo's error or an error of its own.
		for _, returnsUndoErr := range []bool{true, false} {
			onStage(t, func(s *stage) {
				s.deliverTwo(func(ctx context.Context) error {
					if err := s.effects(ctx, "charge"); err != nil {
						return err
					}
					err := profiler.Undo(ctx, name, "", func(context.Context, string) error { return errClosed })
					if returnsUndoErr {
						return err
					}
					return errRejected
				})
				s.wantLog(want, 1)
				s.wantLog("WARN", 1)
			})
		}
	}
}

func TestRehearsalComparesOnlyTheHandlersShareOfAnErrorOfEach(t *testing.T) {
	for _, variesItself := range []bool{false, true} {
		onStage(t, func(s *stage) {
			runs := 0
			_ = s.profiler.Workflow("files").Deliver(s.Context(), "f", func(ctx context.Context) error {
				runs++
				rows := func(yield func(int, error) bool) { yield(1, nil) }
				reject := func(context.Context, string, int) error { return errRejected }
				err := profiler.Each(ctx, "rows", rows, 1, reject)
				if variesItself {
					return fmt.Errorf("run %d: %w", runs, err)
				}
				return err
			})
			s.wantLog("the permanent error differs", map[bool]int{true: 1}[variesItself])
		})
	}
}
