package instance

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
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
// own has writes that this log lacks.
func (n *Node) checkLeftBehind(ctx context.Context) {
	keepsCopy := n.s.Cache.Copy && n.s.Cache.Persist
	if !keepsCopy || !async.Poll(ctx, lookForMaster, n.hasMastersLog) {
		return
	}
	var ahead, unreadable, findings []string
	var newest cache.Pos
	// The files' times order only the directories of protocol 3.3, in which an empty start uses the same epochs again.
	// They also change with a start that writes no entry.
	epochsGrow := n.s.Design != config.Design33
	for _, dir := range n.start.named.Idle() {
		switch gap, written, err := n.cache.CompareDir(dir); {
		case err != nil && n.start.inherited:
			unreadable = append(unreadable, dir)
			findings = append(findings, strconv.Quote(dir))
		case gap == cache.GapOfTerms,
			// Under a chosen name, the end of a term belongs to another instance, and the election judges its loss.
			gap == cache.GapInTerm && n.start.named.ByHost:
			if len(ahead) == 0 || epochsGrow && newest.Less(written) {
				ahead, newest = slices.Insert(ahead, 0, dir), written
			} else {
				ahead = append(ahead, dir)
			}
			findings = append(findings, fmt.Sprintf("%q %d %d", dir, written.Epoch, written.N))
		}
	}
	if len(findings) == 0 {
		return
	}
	text := leftBehindText(ahead, newest, unreadable) +
		"; move what no instance uses out of " + filepath.Dir(n.s.StateDir)
	if n.left.SetOnce(text, findings) {
		n.o.Log.Warn().Msg("Beside this instance's state directory, " + text)
	}
}

// hasMastersLog reports whether this instance is the master, or has received the beginning of its master's term.
func (n *Node) hasMastersLog() bool {
	s := n.cache.Status()
	return s.Master || s.Following.Connected && s.Reign == s.Following.Reign
}

// leftBehindText advises the import of only the first directory of ahead, which was written last. An older one may be
// its backup, whose import would bring back old values and finished messages. So may that of a slave on another
// machine, and therefore the text gives newest, the position of that directory's last write.
func leftBehindText(ahead []string, newest cache.Pos, unreadable []string) string {
	var parts []string
	if len(ahead) > 0 {
		parts = append(parts, fmt.Sprintf("%s, which has writes that the cluster lacks, up to epoch %d, record %d "+
			"(if several instances report this, take only the directory with the latest; unless you have done so "+
			"before, give its file cache.copy to `interlok-ha cache import` on the master)",
			ahead[0], newest.Epoch, newest.N))
	}
	if len(ahead) > 1 {
		parts = append(parts, "the older "+strings.Join(ahead[1:], ", ")+
			" (an import from there can bring back what was removed or finished)")
	}
	if len(unreadable) > 0 {
		parts = append(parts, strings.Join(unreadable, ", ")+", which this instance cannot read")
	}
	return "entries may have been left behind in " + strings.Join(parts, ", and in ")
}
