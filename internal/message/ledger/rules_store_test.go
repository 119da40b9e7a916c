package ledger_test

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// tableStore is the store of the tables. Unlike that of package memory, it has an archive and pages.
type tableStore struct {
	// Mutex guards the records, the state and the count of writes, because the ledger's timers use them.
	sync.Mutex
	records map[string]storedRecord
	// state is "sound", "full", "full-in-flight", "small", "without-lease", "without-quorum" or "warning".
	state    string
	limits   ledger.Limits
	archived []ledger.Record
	promises []string

	writes, commits, pages int
}

type storedRecord struct {
	ledger.Record
	journal []byte
	at      time.Time
}

var errFull = errors.New("full")

func (s *tableStore) Load(key string) ledger.Record {
	r, ok := s.records[key]
	if !ok {
		return ledger.Record{Key: key}
	}
	r.Journal, r.Age = must(ledger.ParseJournal(r.journal)), time.Since(r.at)
	r.Report = cloneReport(r.Report)
	return r.Record
}

func (s *tableStore) Save(r *ledger.Record) error {
	if s.state == "full" || s.state == "full-in-flight" && r.State == ledger.StateInFlight {
		return errFull
	}
	s.writes++
	saved := *r
	saved.Delivered, saved.Steps, saved.Report = !r.AsReport, slices.Clone(r.Steps), cloneReport(r.Report)
	if r.AsReport { // Like the real store, this one keeps of the journal only what follows from the report.
		saved.AsReport = false
		saved.Journal = ledger.Journal{Earlier: r.Report.Producers()}
		saved.Source, saved.Open = r.Source, r.State == ledger.StateInFlight
	}
	s.put(saved)
	return nil
}

func cloneReport(p *ledger.Report) *ledger.Report {
	if p != nil {
		p = new(*p)
		p.Steps = slices.Clone(p.Steps)
	}
	return p
}

// Room refuses a third reported message in flight if the store is small.
func (s *tableStore) Room(_ string, _, others int) error {
	for _, r := range s.records {
		if r.State == ledger.StateInFlight {
			others++
		}
	}
	if s.state == "small" && others >= 2 {
		return errFull
	}
	return nil
}

func (s *tableStore) put(r ledger.Record) {
	s.records[r.Key] = storedRecord{r, r.Journal.Append(nil), time.Now()}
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

func (s *tableStore) all() (all []ledger.Record) {
	s.Lock()
	defer s.Unlock()
	for _, key := range s.keys() {
		all = append(all, s.Load(key))
	}
	return all
}

func (s *tableStore) InFlight(workflow string) iter.Seq[ledger.Record] {
	return slices.Values(slices.DeleteFunc(s.all(), func(r ledger.Record) bool {
		return r.State != ledger.StateInFlight || r.Workflow != workflow
	}))
}

// Finished visits four records a page.
func (s *tableStore) Finished(_ int, from string, visit func(*ledger.Record)) (next string) {
	s.pages++
	isSkipped := func(r ledger.Record) bool { return r.State == ledger.StateInFlight || r.Key < from }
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

func (s *tableStore) Archived(id, _, _ string) []ledger.Record {
	return slices.DeleteFunc(slices.Clone(s.archived), func(r ledger.Record) bool { return r.Key != id })
}

func (s *tableStore) Unarchive(workflow, id string) error {
	s.archived = slices.DeleteFunc(s.archived, func(r ledger.Record) bool {
		return r.Key == id && r.Workflow == workflow
	})
	return nil
}

// evict moves a record to the archive.
func (s *tableStore) evict(key string) {
	r := s.Load(key)
	r.Key = r.ID()
	s.archived = append(s.archived, r)
	s.Remove(key)
}

func (s *tableStore) Peek(key string) ledger.Record { return s.Load(key) }

func (s *tableStore) SaveEnd(r *ledger.Record) error { return s.Save(r) }
