// Package adaptertest gives the tests of the adapters a master whose ledger they can reach.
//
// In a user's program, go mod tidy resolves the imports of those tests too. So they import this package, whose path
// never changes, in place of the ledger.
package adaptertest

import (
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// Master is a plugin that gives a profiler a ledger in memory, and collects its notices.
type Master struct {
	ledger  *ledger.Ledger
	notices notices.Board
}

// NewMaster returns the master of a new cluster.
func NewMaster() *Master { return &Master{ledger: ledger.New(new(memory.Cluster).Promote(false))} }

// Ledger returns the master's ledger.
func (m *Master) Ledger() *ledger.Ledger { return m.ledger }

// Notices returns what the adapters have reported.
func (m *Master) Notices() *notices.Board { return &m.notices }

// Observe ignores the events.
func (*Master) Observe([]profiler.Event) {}
