package mirror

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// refuse lets a planned stop refuse messages beside Resume, each of them twice, and returns their ids.
func (n *tinyNode) refuse(begin ledger.Call, count int) (ids []string) {
	n.session.Post(ledger.Call{Op: ledger.OpDue, Workflow: begin.Workflow})
	n.mirror.ledger.Drain(time.Second)
	for i := range 2 * count {
		begin.Op, begin.Message = ledger.OpBegin, fmt.Sprint(begin.Workflow, i%count)
		if _, err := n.session.Apply(&begin); !errors.Is(err, ledger.ErrStopping) {
			n.t.Fatalf("%s gets %v", begin.Message, err)
		}
		ids = append(ids, begin.Message)
	}
	return ids
}

func TestRefusalsOfAStopLeaveRoomForDoneIDs(t *testing.T) {
	shared := func(cfg *cache.Config) { cfg.Caches[0].MaxEntries = 100 }
	own := func(cfg *cache.Config) { cfg.MaxMessages = 100 }
	for _, limit := range []func(*cache.Config){shared, own} {
		for done, kept := range map[int]int{20: 40, 85: 11} {
			withTinyMaster(t, limit, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
				l := a.mirror.ledger
				a.wantRuns(orderFor(0, "done"), done, done)
				hasItsPlace := ledger.Call{Workflow: "orders", Message: "orders199", Mode: ledger.Repeats}
				a.deliver(hasItsPlace, ledger.Call{Op: ledger.OpEnd, Mode: ledger.Failed})
				ids := a.refuse(ledger.Call{Workflow: "orders"}, 200)
				ids = append(ids, a.refuse(ledger.Call{Workflow: "audit"}, 3)...)
				a.refuse(ledger.Call{Workflow: "single"}, 1)
				a.refuse(ledger.Call{Workflow: "graceful", Grace: time.Hour}, 50)

				want := fmt.Sprint(map[string]int{"orders": 200 - kept, "audit": 2})
				if got := fmt.Sprint(l.SaveUnkept()); got != want {
					t.Errorf("the stop has not kept %s, want %s", got, want)
				}

				l.Open()
				l.FindLooseEnds(slices.Values(ids))
				listed := map[string]int{}
				for _, e := range l.LooseEnds() {
					listed[e.Workflow] += e.Unkept
				}
				if fmt.Sprint(listed) != want || len(l.LooseEnds()) != kept+1 {
					t.Errorf("the next term lists %d, and counts %v", len(l.LooseEnds()), listed)
				}
				a.wantRuns(orderFor(0, "done"), done, 0)
			})
		}
	}
}

func TestRefusalsOfAStopTakeSixTenthsOfTheMemory(t *testing.T) {
	small := func(cfg *cache.Config) { cfg.Caches[0].MaxEntries, cfg.MaxBytes, cfg.RingBytes = 0, 16<<20, 4<<20 }
	withTinyMaster(t, small, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		a.refuse(ledger.Call{Workflow: "orders"}, 17_000)
		f := (&ledgerStore{mirror: a.mirror}).Fill()
		if percent := 100 * f.Bytes / f.MaxBytes; percent < 58 || percent > 60 {
			t.Errorf("they take %d%%: %+v", percent, f)
		}
	})
}

func TestSearchForLooseEndsKeepsTheOrderOfEviction(t *testing.T) {
	shared := func(cfg *cache.Config) { cfg.Caches[0].MaxEntries = 100 }
	own := func(cfg *cache.Config) { cfg.MaxMessages = 100 }
	for _, limit := range []func(*cache.Config){shared, own} {
		withTinyMaster(t, limit, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
			l, end := a.mirror.ledger, endsDone
			end.Unread = "charge"
			a.deliver(orderFor(0, "oldest"), end)
			a.wantRuns(orderFor(0, "done"), 99, 99)
			l.Open()
			l.FindLooseEnds(slices.Values([]string{"oldest", "absent"}))
			if all := l.LooseEnds(); len(all) != 1 {
				t.Errorf("the loose ends are %+v", all)
			}
			a.wantRuns(orderFor(0, "newest"), 1, 1)
			a.wantRuns(orderFor(0, "done"), 99, 0)
		})
	}
}
