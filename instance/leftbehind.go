package instance

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
)

// The default state directory depends on the instance's name, so after a rename an instance can start with another
// directory than the one that has its latest entries. That costs nothing if the cluster has them too. The check in this
// file compares the logs, and so does not depend on how the directory was chosen.

// start describes how this instance has found its state directory.
type start struct {
	named     failover.Named
	inherited bool // it has taken over the directory of another name
}

// lookForMaster is the interval at which checkLeftBehind tests whether this instance has a master's log.
const lookForMaster = 250 * time.Millisecond

// checkLeftBehind waits until this instance has a master's log. It then reports a loss if a state directory beside its
// own has writes that this log lacks. empty says whether the instance has started without a copy of the cache.
func (n *Node) checkLeftBehind(ctx context.Context, empty bool) {
	keepsCopy := n.s.Cache.Copy && n.s.Cache.Persist
	// Under a chosen name, the directories beside its own usually belong to other instances.
	mayBeRenamed := n.start.named.ByHost || empty
	if !keepsCopy || !mayBeRenamed || !async.Poll(ctx, lookForMaster, n.hasMastersLog) {
		return
	}
	var found []string
	for _, dir := range n.start.named.Idle() {
		if text := n.leftIn(dir); text != "" {
			found = append(found, text)
		}
	}
	if len(found) == 0 {
		return
	}
	text := fmt.Sprintf("entries may have been left behind in %s; move what no instance uses out of %s",
		strings.Join(found, ", and in "), filepath.Dir(n.s.StateDir))
	n.o.Log.Warn().Msg("Beside this instance's state directory, " + text)
	n.loss.Set(text)
}

// hasMastersLog reports whether this instance is the master, or has received the beginning of its master's term.
func (n *Node) hasMastersLog() bool {
	s := n.cache.Status()
	return s.Master || s.Following.Connected && s.Reign == s.Following.Reign
}

// leftIn names dir and the reason why entries may have been left in it, or returns "".
func (n *Node) leftIn(dir string) string {
	shared, written, err := n.cache.CompareDir(dir)
	switch {
	case err != nil && n.start.inherited:
		return dir + ", which this instance cannot read"
	case written <= shared:
		return ""
	case shared > 0 && !n.start.named.ByHost: // another instance of this cluster, whose last writes the election judges
		return ""
	}
	return fmt.Sprintf("%s, which has writes that the cluster lacks (to restore them, give its file cache.copy to "+
		"`interlok-ha cache import` on the master)", dir)
}
