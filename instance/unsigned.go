package instance

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// An instance that gets a cluster key before its peers ignores their heartbeats. Without a quorum it would become a
// second master. So it exits if, while it is starting, it receives an unsigned heartbeat from a master that it has
// worked with. Anyone can send such a packet, so it never stops an instance that is running. See PROTOCOL.md §1.4.

const (
	peersFileName  = "peers"
	maxFormerPeers = 64
)

// formerPeers stores the names of the instances that this one has met, in a cluster without a quorum.
type formerPeers struct {
	path       string
	atStart    []string    // the names that the file had at the start
	hasStarted atomic.Bool // the election has ended its first period of listening

	// Only the election's goroutine uses these fields.
	names []string
	disk  async.Queue
}

// openFormerPeers reads the stored names. Without the file there are none.
func openFormerPeers(dir string) *formerPeers {
	p := &formerPeers{path: filepath.Join(dir, peersFileName)}
	content, _, _ := smallfile.Read(p.path)
	p.atStart = strings.FieldsFunc(string(content), func(r rune) bool { return r == '\n' })
	p.names = slices.Clone(p.atStart)
	return p
}

// observe stores the name of a new peer, and notes the end of the start. p may be nil.
func (p *formerPeers) observe(e election.Event) {
	if p == nil {
		return
	}
	if e.Type == election.EventState && e.State != heartbeat.StateListening {
		p.hasStarted.Store(true)
	}
	if e.Type != election.EventPeerJoined || e.Name == "" || slices.Contains(p.names, e.Name) {
		return
	}

	p.names = append(p.names[max(0, len(p.names)+1-maxFormerPeers):], e.Name)
	content := strings.Join(p.names, "\n") + "\n"
	p.disk.Post(func() {
		_ = smallfile.Replace(p.path, []byte(content)) // The problem "disk" reports a directory that cannot be written.
	})
}

// checkUnsigned returns an error if this instance has to exit because of an unsigned packet. p may be nil.
func (p *formerPeers) checkUnsigned(packet *heartbeat.Packet) error {
	isStarting := p != nil && !p.hasStarted.Load()
	if !isStarting || !packet.State.Reigns() || !slices.Contains(p.atStart, packet.Name) {
		return nil
	}
	return fmt.Errorf("the master %q has no cluster key, so this instance would run the service beside it; "+
		"remove the key from the settings here, and %s", packet.Name, diagnose.AddKeyByGuide)
}

// screenUnsigned is called for each packet of this cluster that is dropped because it has no signature.
func (n *Node) screenUnsigned(p *heartbeat.Packet) {
	if err := n.formerPeers.checkUnsigned(p); err != nil {
		n.quit(err)
	}
}
