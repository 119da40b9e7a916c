package ledger_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

// pausingStore waits for the work of another master while paused is set.
type pausingStore struct {
	*memory.Store
	paused atomic.Bool
}

func (*pausingStore) IsContested(string) bool { return false }
func (s *pausingStore) IsPaused() bool        { return s.paused.Load() }

func TestDeliveryWaitsForTheEndOfAPause(t *testing.T) {
	begin := func(number uint64) *call.Begin {
		return &call.Begin{Delivery: number, Workflow: "orders", Message: "o-17"}
	}
	for _, tt := range []struct {
		name      string
		meanwhile func(*pausingStore, *ledger.Session)
		wantErr   error
	}{
		{"the pause ends", func(s *pausingStore, _ *ledger.Session) { s.paused.Store(false) }, nil},
		{"the pause goes on", func(*pausingStore, *ledger.Session) {}, context.DeadlineExceeded},
		{"the program dies", func(s *pausingStore, session *ledger.Session) {
			session.Close()
			s.paused.Store(false)
		}, ledger.ErrNotMaster},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &pausingStore{Store: new(memory.Cluster).Promote(false)}
				l := ledger.New(store)
				session := l.NewSession()
				store.paused.Store(true)

				answer, err := session.Apply(begin(1))
				if err != nil || !answer.WaitsAlone() || l.Holds("o-17") {
					t.Fatalf("the delivery got %+v, %v, want it to wait without its message", answer, err)
				}

				time.AfterFunc(time.Second, func() { tt.meanwhile(store, session) })
				pending := []ledger.Pending{{Answer: answer}}
				session.Commit(pending)
				if got := pending[0].Err; !errors.Is(got, tt.wantErr) {
					t.Errorf("the delivery got the error %v, want %v", got, tt.wantErr)
				}

				wantBegun := tt.wantErr == nil
				if begun := pending[0].Begun != nil; begun != wantBegun || l.Holds("o-17") != wantBegun {
					t.Errorf("begun = %v, and reserved = %v, want %v", begun, l.Holds("o-17"), wantBegun)
				}
				session.Close()
			})
		})
	}
}
