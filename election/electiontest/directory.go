package electiontest

import (
	"cmp"
)

// directory says whose a node's state directory is, as the file "node" of package failover does.
type directory struct {
	id         string
	name       string // of the instance at its last start; "" = the directory is new
	downgraded bool   // a release that does not know the voters was the last to save the state
}

// name returns the name that the node has on the wire.
func (n *node) name() string { return cmp.Or(n.newName, n.spec.As, n.spec.Name) }

// openDirectory decides who the node is when it starts, by the same rules as package failover.
func (n *node) openDirectory() {
	d := &n.dir
	if d.downgraded && !n.spec.Old {
		n.disk, d.downgraded = n.disk.Downgraded(), false
	}
	keepsID := d.name != ""
	if keepsID && d.name != n.name() {
		n.disk, keepsID = n.disk.Renamed(n.container)
	}
	if d.name = n.name(); !keepsID {
		d.id = d.name
	}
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
}
