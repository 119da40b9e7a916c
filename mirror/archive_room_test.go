package mirror

import (
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// Release 0.5.0 counts the archive as a map, and evicts from the largest map while all exceed their room.
func TestArchiveFitsIntoTheRoomOfMapsThatEvict(t *testing.T) {
	t.Parallel()
	withMap := func(cfg *cache.Config) {
		cfg.Maps, cfg.MaxBytes = &cache.Maps{Reserve: true}, 16<<20
		cfg.Caches = append(cfg.Caches, cache.Spec{Name: "stock", Eternal: true})
	}
	withTinyMaster(t, withMap, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		stock, err := a.Named("stock")
		succeeds(t, err)
		free := a.Status().Maps.Room
		for left := free / 11; free > left; free -= 32 << 10 {
			succeeds(t, stock.Put(t.Context(), fmt.Sprint(free), make([]byte, 30_700))) // it counts as 32 KiB
			time.Sleep(10 * time.Millisecond)
		}
		a.failBulky("orders", 30)
		if s := a.remembered("orders"); s.Memory == 0 || s.Memory > free {
			t.Errorf("the archive takes %d bytes, and the maps leave %d", s.Memory, free)
		}
	})
}
