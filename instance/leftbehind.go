package instance

import (
	"fmt"
	"slices"

	"github.com/interlok-ha/interlok-ha/cache"
)

// leftBehind is a state directory beside this instance's own that has seen a later term. Which directory belongs to a
// renamed host is a guess, and a wrong one costs nothing as long as another instance has the cache of that term.
type leftBehind struct {
	dir   string
	epoch uint64 // 0 if there is none
}

// checkLeftBehind reports a loss if this instance begins its first term, with the given epoch, on a cache that is older
// than a directory beside its own.
func (n *Node) checkLeftBehind(epoch uint64) {
	left := n.leftBehind
	n.leftBehind = leftBehind{}
	continues := func(t cache.Term) bool { return left.epoch <= t.Epoch && t.Epoch < epoch }
	if left.epoch == 0 || !n.s.Cache.Persist || slices.ContainsFunc(n.cache.Terms(), continues) {
		return
	}
	n.o.Log.Warn().Str("dir", left.dir).Uint64("epoch", left.epoch).
		Msg("The cache lacks a term that a state directory beside this instance's own has seen")
	n.loss.Set(fmt.Sprintf("entries may have been left behind in %s: it has seen the epoch %d, which the cache lacks",
		left.dir, left.epoch))
}
