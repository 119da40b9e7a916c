package cache

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/cache/agenda"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// Format describes the messages in a cache, whose values the cache cannot read by itself. A program that uses package
// mirror takes the whole value from mirror.Format. With the zero value, no entry is a message.
//
// Each function may be nil. The cache holds its lock while it calls them, so they must not block or call the cache.
// They must not change or keep their arguments.
type Format struct {
	// ID returns the id of the message that is encoded in value, or nil if value is not a message.
	ID func(value []byte) []byte
	// WorkflowOf is like ID for the message's workflow. Eviction from the default cache spares the newest finished
	// messages of each workflow, so that a busy workflow cannot evict all messages of a quiet one.
	WorkflowOf func(value []byte) []byte
	// TurnOf returns when a message is due, or false if the value belongs in no agenda. Its result may depend only on
	// the value.
	TurnOf func(value []byte) (agenda.Turn, bool)

	// Merge keeps the work that a former master has completed, for example during a network partition. It is called for
	// a write to the default cache that the present master never received (a diverged entry). It receives the present
	// master's value of that key, or nil, and the diverged value. It returns the entry that the key is to have, or nil
	// to apply the ordinary rules for diverged entries.
	Merge func(current, diverged []byte) (merged []byte, inFlight bool)

	// Strip removes what only an operator reads from the values of the default cache, when memory is short.
	Strip cachetypes.Stripper
	// Summarize returns what the archive keeps of an evicted value. ok is false if such a value is never archived.
	Summarize func(value []byte) (_ archive.Item, ok bool)

	// RunPrefix begins the keys whose writers always wait for the commit.
	RunPrefix string
	// PartPrefix begins the keys of an entry's extra parts, which Config.MaxInFlight does not limit.
	PartPrefix string
	// Awaited reports whether running work is waiting for the entry with this key. Such an entry may be written even
	// when Config.MaxInFlight is reached.
	Awaited func(key string) bool
}

// hasPartPrefix reports whether a key stores a part of another entry, such as a page of a run's journal.
func (format *Format) hasPartPrefix(key string) bool {
	return format.PartPrefix != "" && strings.HasPrefix(key, format.PartPrefix)
}

// belongsToRun reports whether a key is that of a workflow's run, or of one of its parts.
func (format *Format) belongsToRun(key string) bool {
	isRun := format.RunPrefix != "" && strings.HasPrefix(key, format.RunPrefix)
	return isRun || format.hasPartPrefix(key)
}

// isAwaited is Awaited, or false if that is nil.
func (format *Format) isAwaited(key string) bool { return format.Awaited != nil && format.Awaited(key) }
