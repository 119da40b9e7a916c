package notices

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file keeps what the programs' consumers report about their brokers and folders.

const (
	// MaxSourceError is how many bytes of a source's error are kept.
	MaxSourceError = 500
	// maxSources limits the consumers of all programs together.
	maxSources = 4096
)

// Source is the latest report of a consumer.
type Source struct {
	call.Source
	// Since is when the consumer's state began.
	Since time.Time
	// FailedFiles is the latest report about a folder's failed files.
	FailedFiles FailedFiles
}

// FailedFiles describes the files that have lately entered the folder "error", and that the status reports in no other
// way.
type FailedFiles struct {
	Count int
	// Newest is the id of the file that has entered last, at the time Entered.
	Newest  string
	Entered time.Time
}

type sourceKey struct {
	program  *Program
	consumer uint64
}

var errTooManySources = errors.New("too many consumers report to this instance")

// noteSource replaces the report of one consumer. The caller holds b.mu.
func (b *Board) noteSource(key sourceKey, n *call.Source) error {
	s, isKnown := b.sources[key]
	if !isKnown && len(b.sources) >= maxSources {
		return errTooManySources
	}

	s.Source = *n
	s.Since = time.Now().Add(-n.Lasted)
	s.Error = record.Cut(n.Error, MaxSourceError)
	s.Advice = record.Cut(n.Advice, MaxSourceError)
	s.Remedy = record.Cut(n.Remedy, MaxSourceError)
	s.HeldBack = record.Cut(n.HeldBack, MaxSourceError)
	s.Discard = record.Cut(n.Discard, MaxSourceError)
	s.Redelivery = n.Redelivery.Truncate(time.Second)

	if b.sources == nil {
		b.sources = map[sourceKey]Source{}
	}
	b.sources[key] = s
	return nil
}

// noteFailedFiles adds to the report of a consumer, unless that has not begun to report, or has ended. The caller holds
// b.mu.
func (b *Board) noteFailedFiles(key sourceKey, n *call.FailedFiles) {
	if s, isKnown := b.sources[key]; isKnown {
		s.FailedFiles = FailedFiles{Count: n.Count, Newest: n.Newest, Entered: time.Now().Add(-n.Age)}
		b.sources[key] = s
	}
}

// IsFolder reports whether the source is a folder, and not a broker.
func (s *Source) IsFolder() bool { return s.Folder != "" }

// Address returns the brokers, or the folder as a URL.
func (s *Source) Address() string {
	if s.IsFolder() {
		return "file://" + s.Folder
	}
	return s.Brokers
}

// Sources returns the reports of the consumers that run, sorted by workflow and then with the oldest first.
func (b *Board) Sources() []Source {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.SortedFunc(maps.Values(b.sources), func(a, b Source) int {
		return cmp.Or(cmp.Compare(a.Workflow, b.Workflow), a.Since.Compare(b.Since))
	})
}

// Consumers has the results of [Board.Redelivery] and [Board.ConsumesFolder] at one moment, by workflow. A master
// sends it to its slaves, whose boards have no consumers.
type Consumers struct {
	Redeliveries map[string]time.Duration `json:"redeliveriesNs,omitempty"`
	Folders      map[string]bool          `json:"folders,omitempty"`
}

// Redelivery is like [Board.Redelivery].
func (c Consumers) Redelivery(workflow string) time.Duration { return c.Redeliveries[workflow] }

// ConsumesFolder is like [Board.ConsumesFolder].
func (c Consumers) ConsumesFolder(workflow string) bool { return c.Folders[workflow] }

// Consumers returns a summary of the consumers that run.
func (b *Board) Consumers() Consumers {
	c := Consumers{Redeliveries: map[string]time.Duration{}, Folders: map[string]bool{}}
	for _, source := range b.Sources() {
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
func (b *Board) Redelivery(workflow string) (longest time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.sources {
		if s.Workflow == workflow {
			longest = max(longest, s.Redelivery)
		}
	}
	return longest
}

// ConsumesFolder reports whether a running consumer delivers the files of a folder to the workflow.
func (b *Board) ConsumesFolder(workflow string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.sources {
		if s.Workflow == workflow && s.IsFolder() {
			return true
		}
	}
	return false
}
