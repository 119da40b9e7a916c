package instance

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// The default state directory depends on the instance's name, so after a rename an instance can start with another
// directory than the one that has its latest entries. That costs nothing if the cluster has them too. The check in this
// file compares the logs, and so does not depend on how the directory was chosen.

// dirOrigin describes how this instance has found its state directory.
type dirOrigin struct {
	// named has the instance's name and state directory, and says whether the user has chosen them.
	named     failover.Named
	inherited bool // whether the instance has taken over the directory that it had under another name
	hadPeers  bool // whether an earlier run may have known other instances
}

// masterPollInterval is the interval at which checkLeftBehind tests whether this instance has a master's log.
const masterPollInterval = 250 * time.Millisecond

// checkLeftBehind looks for cache entries that were left in an unused state directory, for example after the instance
// was renamed. It waits until this instance is master, or replicates from one. It then reports a loss if a directory
// next to the instance's own has writes that the cache lacks.
func (n *Node) checkLeftBehind(ctx context.Context) {
	keepsCopy := n.settings.Cache.Copy && n.settings.Cache.Persist
	if !keepsCopy || !async.Poll(ctx, masterPollInterval, n.hasMastersLog) {
		return
	}

	var findings []string
	for _, dir := range n.dirOrigin.named.Idle() {
		switch gap, written, err := n.cache.CompareDir(dir); {
		case err != nil && n.dirOrigin.inherited:
			findings = append(findings, fmt.Sprintf("%q (unreadable)", dir))
		case gap == cachetypes.GapOfTerms,
			// The cache lacks only the last writes of a term. That counts only if the instance is named after its host.
			// With a configured name the other directory belongs to another instance, and the election decides whether
			// these writes are lost.
			gap == cachetypes.GapInTerm && n.dirOrigin.named.ByHost:
			last := fmt.Sprintf("last write: epoch %d, record %d", written.Epoch, written.N)
			findings = append(findings, fmt.Sprintf("%q (%s)", dir, last))
		}
	}

	// The text leaves the import to the operator, because this instance cannot tell which directory is the latest:
	// another machine may have a later one, and epochs can repeat.
	text := n.target.Sprintf("entries may have been left behind in %s; `%s` on the "+
		"master restores missing ones, but may not repeat updates and removals; import only the latest directory of "+
		"all machines, and only once, or finished messages return; then move what no instance uses out of %s",
		strings.Join(findings, " and "), shell.Interlok("cache import <DIR/cache.copy"),
		filepath.Dir(n.settings.StateDir))
	if n.leftBehind.SetOnce(text, findings) {
		n.cfg.Log.Warn().Msg("Beside this instance's state directory, " + text)
	}
}

// hasMastersLog reports whether this instance is the master, or has received the beginning of its master's term.
func (n *Node) hasMastersLog() bool {
	s := n.cache.Status()
	return s.Master || (s.Following.Connected && s.Reign == s.Following.Reign)
}
