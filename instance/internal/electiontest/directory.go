package electiontest

import (
	"cmp"
	"strings"

	"github.com/interlok-ha/interlok-ha/election"
)

// directory says whose a node's state directory is, as the file "node" of package failover does.
type directory struct {
	id   string
	name string // of the instance at its last start; "" = the directory is new
}

// name returns the name that the node has on the wire.
func (n *node) name() string { return cmp.Or(n.newName, n.spec.As, n.spec.Name) }

// openDirectory decides who the node is when it starts, by the same rules as package failover. It returns
// election.State.Former.
func (n *node) openDirectory() (former string) {
	d := &n.dir
	keepsID := d.name != ""
	if keepsID && d.name != n.name() {
		n.disk, keepsID = n.disk.Renamed(n.container)
		former = d.id
	}
	if d.name = n.name(); !keepsID {
		d.id = d.name
	}
	return former
}

// rename gives the node another name for its next start. If its directory is "proved" to be no copy, it stays the
// same voter. A "container" keeps its id.
func (n *node) rename(name, how string) {
	if n.newName, n.container = name, how == "container"; how == "proved" {
		n.dir.name = name
	}
}

// cloneTo copies the node's disk to those of the given nodes that are not running.
func (n *node) cloneTo(nodes []*node) {
	for _, to := range nodes {
		if !to.up {
			to.copyDisk(n)
			to.lost = true
		}
	}
}

func (n *node) copyDisk(from *node) {
	n.disk, n.kept, n.register, n.dir = from.disk, from.kept, from.register, from.dir
	n.progress = from.progress
	n.copied = n.copied || from != n
}

// checkOldCopy makes sure that only a disk that was copied or restored is taken for an old copy (S20).
func (n *node) checkOldCopy(e election.Event) {
	if e.Type == election.EventClone && strings.Contains(e.Detail, "snapshot") && !n.copied {
		n.s.violate("S20", "%s is taken for an old copy of itself", n.spec.Name)
	}
}

// snapshot keeps a copy of the node's disk.
func (n *node) snapshot() {
	n.image = new(node)
	n.image.copyDisk(n)
}

// restore puts the disk of a node that is not running back to its last snapshot.
func (n *node) restore() {
	if !n.up && n.image != nil {
		n.copyDisk(n.image)
		n.lost = true
	}
}

// saveProgress writes at once, and answers later. So a crash may come between the two.
func (n *node) saveProgress(p election.Progress) {
	if !n.diskBad {
		n.progress = p
		at := n.s.now + max(n.diskSlow, n.s.diskTime())
		n.s.push(item{at: at, kind: itemInput, node: n.i, boot: n.boot, input: election.ProgressSaved{Progress: p}})
	}
}

// inherit takes over the state of the node that had this name last, unless that runs: the same machine
// is started with other settings, or another release.
func (n *node) inherit() {
	last := n
	for _, o := range n.s.nodes {
		if o.name() != n.name() || o.boot == 0 || o == n {
			continue
		}
		if o.up {
			return
		}
		if last.boot == 0 || o.diedAt > last.diedAt {
			last = o
		}
	}
	n.copyDisk(last)
}
