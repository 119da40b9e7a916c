package mirror

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
)

func TestSearchForLooseEndsKeepsTheOrderOfEviction(t *testing.T) {
	shared := func(cfg *cache.Config) { cfg.Caches[0].MaxEntries = 100 }
	own := func(cfg *cache.Config) { cfg.MaxMessages = 100 }
	for _, limit := range []func(*cache.Config){shared, own} {
		withTinyMaster(t, limit, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
			l, end := a.mirror.ledger, new(*endsDone)
			end.Unread = "charge"
			a.deliver(orderFor(0, "oldest"), end)
			a.wantRuns(orderFor(0, "done"), 99, 99)
			l.Open()
			l.Search()
			if all := l.LooseEnds(); len(all) != 1 {
				t.Errorf("the loose ends are %+v", all)
			}
			a.wantRuns(orderFor(0, "newest"), 1, 1)
			a.wantRuns(orderFor(0, "done"), 99, 0)
		})
	}
}
