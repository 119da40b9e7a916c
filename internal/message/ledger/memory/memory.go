// Package memory is a store for the ledger that exists only in memory, for package profilertest and the model test.
package memory

import (
	"cmp"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// ErrFull is the error for a further record in flight beyond Cluster.MaxInFlight, unless its workflow has none.
var ErrFull = errors.New("too many messages are in flight")

// Cluster keeps the records for a succession of masters. The zero value is ready. It evicts nothing.
type Cluster struct {
	MaxInFlight int           // 0: no limit
	Limits      ledger.Limits // the zero value stands for the defaults of an instance
	// BeforeCommit may be set to delay a commit, or to make it fail. It is called without a lock.
	BeforeCommit func() error

	mu       sync.Mutex // guards the fields below, and is the lock of each Store
	master   *Store
	records  map[string]stored
	inFlight int
	undo     []change // what is not committed, the oldest first
}

// stored is a record in the form in which the cache has it. The zero value stands for none.
type stored struct {
	value []byte
	// decoded is for the readers that change nothing.
	decoded    record.Record
	isInFlight bool
	at         time.Time
}

// change has the state of a key before a write.
type change struct {
	key    string
	before stored
}

// Promote deposes the master, and returns the store of the next one. If lose is true, the writes that were not
// committed are lost.
func (c *Cluster) Promote(lose bool) *Store {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.records == nil {
		c.records = map[string]stored{}
	}

	if lose {
		for _, u := range slices.Backward(c.undo) {
			c.set(u.key, u.before)
		}
	}

	if c.master != nil {
		c.master.deposed.Store(true)
	}
	c.undo = nil
	c.master = &Store{cluster: c}
	return c.master
}

// Records returns all records.
func (c *Cluster) Records() (all []record.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(c.records)) {
		all = append(all, c.load(key))
	}
	return all
}

// set stores a record, or removes it if it is the zero value, and updates the count of those in flight.
func (c *Cluster) set(key string, s stored) {
	if c.records[key].isInFlight {
		c.inFlight--
	}
	if s.isInFlight {
		c.inFlight++
	}
	c.records[key] = s
	if s.value == nil {
		delete(c.records, key)
	}
}

func (c *Cluster) load(key string) record.Record {
	s, ok := c.records[key]
	if !ok {
		return record.Record{Key: key}
	}

	r := codec.Load(key, s.value)
	r.Age = time.Since(s.at)
	return r
}

// Store implements [ledger.Store] for one master.
type Store struct {
	cluster *Cluster
	deposed atomic.Bool
	buffer  []byte // reused for the bytes of each journal
}

// Lock implements [ledger.Store].
func (s *Store) Lock() { s.cluster.mu.Lock() }

// Unlock implements [ledger.Store].
func (s *Store) Unlock() { s.cluster.mu.Unlock() }

// Load implements [ledger.Store].
func (s *Store) Load(key string) record.Record { return s.cluster.load(key) }

// Peek implements [ledger.Store].
func (s *Store) Peek(key string) record.Record { return s.cluster.load(key) }

// Save implements [ledger.Store].
func (s *Store) Save(r *record.Record) error {
	var envelope codec.Envelope
	if loaded, ok := r.Stored.(*codec.Envelope); ok {
		envelope = *loaded
	}
	if envelope.Attempts != r.Attempts {
		envelope.Started = time.Now().UnixMilli()
	}
	envelope.SetRecord(r, &s.buffer)

	value, err := envelope.MarshalBinary()
	if err != nil {
		return err
	}
	return s.write(r.Key, stored{value, codec.Load(r.Key, value), envelope.StaysInFlight(), time.Now()})
}

// Remove implements [ledger.Store].
func (s *Store) Remove(key string) { _ = s.write(key, stored{}) } // a deposed master removes nothing

// write replaces a record, and notes the former one for the case that the write is lost before its commit.
func (s *Store) write(key string, next stored) error {
	c := s.cluster
	before := c.records[key]
	entersFlight := next.isInFlight && !before.isInFlight
	isFull := c.MaxInFlight > 0 && c.inFlight >= c.MaxInFlight
	switch {
	case c.master != s:
		return ledger.ErrNotMaster
	case entersFlight && isFull && c.hasInFlight(next.decoded.Workflow):
		return ErrFull
	}

	c.undo = append(c.undo, change{key, before})
	c.set(key, next)
	return nil
}

// hasInFlight reports whether a workflow has a message in flight.
func (c *Cluster) hasInFlight(workflow string) bool {
	for _, s := range c.records {
		if s.isInFlight && s.decoded.Workflow == workflow {
			return true
		}
	}
	return false
}

// Commit implements [ledger.Store].
func (s *Store) Commit() error {
	if before := s.cluster.BeforeCommit; before != nil {
		if err := before(); err != nil {
			return err
		}
	}

	s.Lock()
	defer s.Unlock()
	if s.cluster.master != s {
		return ledger.ErrNotMaster
	}
	s.cluster.undo = nil
	return nil
}

// TryCommit implements [ledger.Store].
func (s *Store) TryCommit() { _ = s.Commit() } // The caller goes on in any case.

// Lease implements [ledger.Store].
func (s *Store) Lease() time.Duration {
	if s.deposed.Load() {
		return 0
	}
	return time.Hour
}

// InFlight implements [ledger.Store].
func (s *Store) InFlight(workflow string) iter.Seq[record.Record] {
	s.Lock()
	defer s.Unlock()

	var all []record.Record
	for _, r := range s.cluster.records {
		if r.isInFlight && r.decoded.Workflow == workflow {
			r.decoded.Age = time.Since(r.at)
			all = append(all, r.decoded)
		}
	}
	slices.SortFunc(all, func(a, b record.Record) int { return cmp.Compare(a.Key, b.Key) })
	return slices.Values(all)
}

// Suspects implements [ledger.Store].
func (s *Store) Suspects(bool) (keys []string, isComplete bool) {
	s.Lock()
	defer s.Unlock()
	return slices.Sorted(maps.Keys(s.cluster.records)), true
}

// Finished implements [ledger.Store].
func (s *Store) Finished(_ int, _ string, visit func(*record.Record)) (next string) {
	for _, r := range s.cluster.Records() {
		if !r.Stage().IsInFlight() {
			visit(&r)
		}
	}
	return ""
}

// Limits implements [ledger.Store].
func (s *Store) Limits() ledger.Limits {
	if s.cluster.Limits == (ledger.Limits{}) {
		return ledger.Limits{Finished: 100_000, Bodies: 1 << 30}
	}
	return s.cluster.Limits
}

// Warning implements [ledger.Store].
func (*Store) Warning() string { return "" }
