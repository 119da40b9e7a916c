package electiontest

import (
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

type itemKind uint8

const (
	itemAction  itemKind = iota
	itemPacket           // arrives at node
	itemWake             // node's timer
	itemInput            // something else happens to node
	itemWorkEnd          // node's work has stopped as it was told to
	itemKill             // node's keeper looks whether the guard ran out
	itemResume           // node runs again
	itemStored           // node's state has reached the disk
	itemCall             // the node's cache does something
	itemStore            // the witness's store does something
)

// item is something that will happen.
type item struct {
	at    time.Duration
	kind  itemKind
	node  int
	from  int
	boot  int // of the node's process; a later one does not get it
	n     uint64
	data  *datagram
	input election.Input
	state *election.State
	call  func()
}

// datagram is a packet on its way to some nodes. It is used again when the
// last of them has it.
type datagram struct {
	b      []byte
	refs   int
	pkt    heartbeat.Packet // the decoded datagram, once opened is set; all receivers share it
	opened bool
}
