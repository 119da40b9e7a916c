// Package notices keeps what programs report for the status: their mistakes, the state of their sources, and the
// messages that circle. None of that is stored or replicated, because a program reports it again when it recurs.
//
// Start reading at [Program.Note].
package notices

import (
	"maps"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// Board has the notices of all programs of an instance. Its zero value is empty, and its methods are safe for
// concurrent use.
type Board struct {
	mu         sync.Mutex               // mu guards the fields below.
	sources    map[sourceKey]Source     // sources has the latest report of each consumer.
	invalidIDs map[string]InvalidID     // invalidIDs has the last id that Deliver has rejected, by workflow.
	mistakes   map[mistakeKey][]Mistake // mistakes has the latest mistakes.
	laps       map[lapKey]lap           // laps has the latest lap of each message that circles.
}

// Keeper is implemented by a profiler plugin that has a Board, or by the store of such a plugin.
type Keeper interface{ Notices() *Board }

// Program is the connection of one process to the board.
type Program struct{ board *Board }

// Open connects a further program.
func (b *Board) Open() *Program { return &Program{board: b} }

// Note keeps a notice. It ignores those about a rehearsal, which has its own summary.
func (p *Program) Note(n call.Notice) error {
	b := p.board
	b.mu.Lock()
	defer b.mu.Unlock()

	switch n := n.(type) {
	case *call.InvalidID:
		b.noteInvalidID(n)
	case *call.Mistake:
		b.noteMistake(n)
	case *call.Circling:
		b.noteLap(n)
	case *call.CirclingEnd:
		delete(b.laps, lapKey{n.Workflow, n.Message})
	case *call.Source:
		return b.noteSource(sourceKey{p, n.Consumer}, n)
	case *call.SourceEnd:
		delete(b.sources, sourceKey{p, n.Consumer})
	case *call.FailedFiles:
		b.noteFailedFiles(sourceKey{p, n.Consumer}, n)
	}
	return nil
}

// Close removes the program's sources. Its other notices outlast it.
func (p *Program) Close() {
	p.board.mu.Lock()
	defer p.board.mu.Unlock()
	maps.DeleteFunc(p.board.sources, func(key sourceKey, _ Source) bool { return key.program == p })
}

// Acknowledge forgets the invalid ids and the mistakes.
func (b *Board) Acknowledge() {
	b.mu.Lock()
	defer b.mu.Unlock()
	clear(b.invalidIDs)
	clear(b.mistakes)
}
