package workload

import (
	"encoding/binary"
	"os"
)

// noteSize is the size of a [Note], which the keeper appends to the notice of a death.
const noteSize = 16

// Note is a position in the cache's log that an instance leaves for its keeper. The keeper reads it only after the
// instance has died. So the instance never waits for a keeper, and a keeper that was frozen or replaced misses nothing.
type Note struct{ file *os.File }

// Set replaces the position.
func (n *Note) Set(epoch, record uint64) {
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, epoch), record)
	_, _ = n.file.WriteAt(b, 0) // NewNote has allocated the memory, so this fails only after Close.
}

// FileOr returns the file that a keeper inherits, or the placeholder if n is nil. That has to be unreadable, as a pidfd
// is, so that the keeper appends nothing.
func (n *Note) FileOr(placeholder *os.File) *os.File {
	if n == nil {
		return placeholder
	}
	return n.file
}

// Close releases the instance's file. A running keeper has its own.
func (n *Note) Close() {
	if n != nil {
		_ = n.file.Close() // The file is in memory, so nothing can be lost.
	}
}
