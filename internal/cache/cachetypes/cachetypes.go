// Package cachetypes has the plain types that carry data between the cache and the other packages of this project, and
// that programs need not name. The clients of an instance import it in place of the cache, so that a program with
// workflows links neither the cache nor memberlist.
package cachetypes

import (
	"errors"
	"fmt"
)

// Package cache exports these errors, and explains them. Package flow exports the first two as well.
var (
	ErrNotMaster = errors.New("cache: this instance is not the master")
	ErrFull      = errors.New("cache: too many entries in flight")
	ErrNoMemory  = fmt.Errorf("%w: the memory that the cache may use is full", ErrFull)
	ErrNoReplica = errors.New("cache: no slave is in sync")
	ErrClosed    = errors.New("cache: closed")
)

// ErrNoCalls is returned by cache.Internal.Call if the master does not serve calls.
var ErrNoCalls = errors.New("cache: the master accepts no request of a slave; set failover.key")

// LogTerm is the part of the log that one master has written.
type LogTerm struct {
	Epoch  uint64 `json:"epoch"`
	Master string `json:"master"` // id of the instance
	From   uint64 `json:"from"`   // number of the first record
}
