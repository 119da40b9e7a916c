package ledger_test

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// tableStore is the store of the tables. Unlike that of package memory, it has an archive and pages.
type tableStore struct {
	// Mutex guards the records, the state and the count of writes, because the ledger's timers use them.
	sync.Mutex
	records map[string]storedRecord
	// state is "sound", "full", "full-in-flight", "small", "without-lease", "without-quorum" or "warning".
	state    string
	limits   ledger.Limits
	archived []record.Record
	promises []string

	writes, commits, pages int
}

// storedRecord is a record as the cache has it.
type storedRecord struct {
	value []byte
	saved record.Record // has the fields that are not stored
	at    time.Time
}

var errFull = errors.New("full")

func (s *tableStore) Load(key string) record.Record {
	stored, ok := s.records[key]
	if !ok {
		return record.Record{Key: key}
	}

	r := codec.Load(key, stored.value)
	r.Diverged = stored.saved.Diverged
	r.Steps = stored.saved.Steps
	r.KeepsAge = stored.saved.KeepsAge
	r.Age = time.Since(stored.at)
	return r
}

func (s *tableStore) Save(r *record.Record) error {
	if s.state == "full" || (s.state == "full-in-flight" && r.Stage().IsInFlight()) {
		return errFull
	}
	if _, exists := s.records[r.Key]; !exists && !s.HasRoom(r.Key, 0, 0) {
		return errFull
	}
	s.writes++
	s.put(*r)
	return nil
}

// HasRoom is false for a third reported message in flight if the store is small.
func (s *tableStore) HasRoom(_ string, _, others int) bool {
	for _, r := range s.records {
		if codec.StateOf(r.value) == codec.InFlight {
			others++
		}
	}
	return s.state != "small" || others < 2
}

func (s *tableStore) put(r record.Record) {
	envelope := codec.Envelope{DoneBy: r.DoneBy}
	if loaded, ok := r.Stored.(*codec.Envelope); ok {
		envelope = *loaded
	}
	envelope.SetRecord(&r, new([]byte))
	r.Steps = slices.Clone(r.Steps)
	s.records[r.Key] = storedRecord{must(envelope.MarshalBinary()), r, time.Now()}
}

func (s *tableStore) Suspects(bool) (keys []string, isComplete bool) {
	s.Lock()
	defer s.Unlock()
	return s.keys(), true
}

func (s *tableStore) Remove(key string) { delete(s.records, key) }

func (s *tableStore) Commit() error {
	if s.state == "without-quorum" {
		return errors.New("no quorum")
	}
	s.commits++
	return nil
}

func (s *tableStore) TryCommit() { _ = s.Commit() } // The caller goes on in any case.

func (s *tableStore) Lease() time.Duration {
	if s.state == "without-lease" {
		return 0
	}
	return time.Minute
}

func (s *tableStore) keys() []string { return slices.Sorted(maps.Keys(s.records)) }

func (s *tableStore) all() (all []record.Record) {
	s.Lock()
	defer s.Unlock()
	for _, key := range s.keys() {
		all = append(all, s.Load(key))
	}
	return all
}

func (s *tableStore) InFlight(workflow string) iter.Seq[record.Record] {
	return slices.Values(slices.DeleteFunc(s.all(), func(r record.Record) bool {
		return !r.Stage().IsInFlight() || r.Workflow != workflow
	}))
}

// Finished visits four records a page.
func (s *tableStore) Finished(_ int, from string, visit func(*record.Record)) (next string) {
	s.pages++
	isSkipped := func(r record.Record) bool { return r.Stage().IsInFlight() || r.Key < from }
	for i, r := range slices.DeleteFunc(s.all(), isSkipped) {
		if i == 4 {
			return r.Key
		}
		visit(&r)
	}
	return ""
}

func (s *tableStore) Limits() ledger.Limits { return s.limits }

func (s *tableStore) Warning() string {
	if s.state == "warning" {
		return "small"
	}
	return ""
}

func (s *tableStore) Promise(_ string, d time.Duration, ended int) error {
	if s.state == "full" {
		return errFull
	}
	s.promises = append(s.promises, fmt.Sprintf("%v+%d", d, ended))
	return nil
}

func (s *tableStore) Archived(id, _, _ string) []record.Record {
	return slices.DeleteFunc(slices.Clone(s.archived), func(r record.Record) bool { return r.Key != id })
}

func (s *tableStore) Unarchive(workflow, id string) error {
	s.archived = slices.DeleteFunc(s.archived, func(r record.Record) bool {
		return r.Key == id && r.Workflow == workflow
	})
	return nil
}

// evict moves a record to the archive.
func (s *tableStore) evict(key string) {
	r := s.Load(key)
	r.Key = r.ID
	s.archived = append(s.archived, r)
	s.Remove(key)
}

func (s *tableStore) Peek(key string) record.Record { return s.Load(key) }
