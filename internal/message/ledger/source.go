package ledger

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file keeps what the program's consumers report about their brokers. It is neither stored nor replicated.

// OpSource reports whether a consumer can read. Call.Delivery is the number of the consumer.
const OpSource Op = "source"

// The modes of OpSource are these, Failed, and Withdrawn for a consumer that has ended.
const (
	// Reading says that the consumer can read.
	Reading Mode = "reading"
	// Waiting says that one of the consumer's topics does not exist, and that the consumer has never read that topic.
	Waiting Mode = "waiting"
	// Absent says that the consumer has nothing to read: its stream does not exist, or none of its topics does. It has
	// never read them, but an earlier master may have.
	Absent Mode = "absent"
)

const (
	// MaxSourceError is how many bytes of a source's error are kept.
	MaxSourceError = 500
	// maxSources limits the consumers of all sessions together.
	maxSources = 4096
)

// Source is the latest report of a consumer.
type Source struct {
	Workflow, Brokers string
	// Mode is Reading, Waiting, Absent or Failed, and Since is when that began.
	Mode  Mode
	Since time.Time
	Error string
	// Advice says how the broker's settings differ from the program's. Only a consumer that can read has any.
	Advice string
	// Remedy belongs to Advice, and may be empty. It is a sentence for a folder, and a command for a broker.
	Remedy string
	// Redelivery is how long an unfinished message may wait until the broker delivers it again.
	Redelivery time.Duration
	// WaitingFiles counts the files of a folder that wait behind one that keeps failing.
	WaitingFiles int
	// FailedFiles is the latest report of OpFailedFiles.
	FailedFiles FailedFiles
}

// FolderScheme begins Source.Brokers if the source is a folder. The folder's path follows it.
const FolderScheme = "file://"

// IsFolder reports whether the source is a folder, and not a broker.
func (s Source) IsFolder() bool { return strings.HasPrefix(s.Brokers, FolderScheme) }

type sourceKey struct {
	session *Session
	number  uint64
}

// noteSource carries out OpSource. It replaces or removes the report of one consumer.
func (s *Session) noteSource(c *Call) error {
	l := s.ledger
	key := sourceKey{s, c.Delivery}
	l.store.Lock()
	defer l.store.Unlock()

	failedFiles := l.sources[key].FailedFiles
	delete(l.sources, key)
	switch {
	case c.Mode == Withdrawn:
		return nil
	case len(l.sources) >= maxSources:
		return errors.New("too many consumers report to this instance")
	case l.sources == nil:
		l.sources = map[sourceKey]Source{}
	}

	l.sources[key] = Source{
		Workflow:   c.Workflow,
		Brokers:    c.Brokers,
		Mode:       c.Mode,
		Since:      time.Now().Add(-c.Lasted),
		Error:      record.Cut(c.Error, MaxSourceError),
		Advice:     record.Cut(c.Advice, MaxSourceError),
		Remedy:     record.Cut(c.Remedy, MaxSourceError),
		Redelivery: c.Redelivery.Truncate(time.Second),

		WaitingFiles: c.Count,
		FailedFiles:  failedFiles,
	}
	return nil
}

// dropSources removes the reports of a session. The caller holds the store's lock.
func (s *Session) dropSources() {
	maps.DeleteFunc(s.ledger.sources, func(key sourceKey, _ Source) bool { return key.session == s })
}

// Sources returns the reports of the consumers that run, sorted by workflow and then with the oldest first.
func (l *Ledger) Sources() []Source {
	l.store.Lock()
	defer l.store.Unlock()
	return slices.SortedFunc(maps.Values(l.sources), func(a, b Source) int {
		return cmp.Or(cmp.Compare(a.Workflow, b.Workflow), a.Since.Compare(b.Since))
	})
}

// Consumers has the results of [Ledger.Redelivery] and [Ledger.ConsumesFolder] at one moment, by workflow. A master
// sends it to its slaves, whose ledgers have no consumers.
type Consumers struct {
	Redeliveries map[string]time.Duration `json:"redeliveriesNs,omitempty"`
	Folders      map[string]bool          `json:"folders,omitempty"`
}

// Redelivery is like [Ledger.Redelivery].
func (c Consumers) Redelivery(workflow string) time.Duration { return c.Redeliveries[workflow] }

// ConsumesFolder is like [Ledger.ConsumesFolder].
func (c Consumers) ConsumesFolder(workflow string) bool { return c.Folders[workflow] }

// Consumers returns a summary of the consumers that run.
func (l *Ledger) Consumers() Consumers {
	c := Consumers{Redeliveries: map[string]time.Duration{}, Folders: map[string]bool{}}
	for _, source := range l.Sources() {
		if source.Redelivery > c.Redeliveries[source.Workflow] {
			c.Redeliveries[source.Workflow] = source.Redelivery
		}
		if source.IsFolder() {
			c.Folders[source.Workflow] = true
		}
	}
	return c
}

// Redelivery returns the longest Source.Redelivery among the consumers of a workflow.
func (l *Ledger) Redelivery(workflow string) (longest time.Duration) {
	l.store.Lock()
	defer l.store.Unlock()
	for _, s := range l.sources {
		if s.Workflow == workflow {
			longest = max(longest, s.Redelivery)
		}
	}
	return longest
}

// ConsumesFolder reports whether a running consumer delivers the files of a folder to the workflow.
func (l *Ledger) ConsumesFolder(workflow string) bool {
	l.store.Lock()
	defer l.store.Unlock()
	for _, s := range l.sources {
		if s.Workflow == workflow && s.IsFolder() {
			return true
		}
	}
	return false
}
