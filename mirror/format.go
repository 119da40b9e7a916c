package mirror

import (
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// Format returns the [cache.Config].Format that the cache of a [Mirror] needs. With it, a message that either side of a
// split has completed stays completed, and the id of an evicted message is still recognised.
//
// [New] cannot supply the format later, because [cache.Open] already needs it to load the stored messages.
func Format() cache.Format {
	return cache.Format{
		ID:         codec.ID,
		WorkflowOf: codec.WorkflowOf,
		TurnOf:     turnOf,
		Merge:      merge,
		Strip:      stripper{},
		Summarize:  summarize,
		RunPrefix:  codec.RunPrefix,
		PartPrefix: codec.NotePrefix,
		Awaited:    codec.IsChildKey,
	}
}

// hasFormat reports whether a cache was opened with [Format]. No program can write a TurnOf of its own, because the
// type of its result is internal.
func hasFormat(c *cache.Cache) bool { return c.Internal().Format().TurnOf != nil }

// summarize returns what the archive keeps of a message, for each workflow that has completed it.
func summarize(value []byte) (archive.Item, bool) {
	item, ok := codec.Summarize(value)
	item.Others = codec.SummarizeOthers(value)
	return item, ok
}
