// Package delivery contains what the profiler, its adapters and the ledger share about a delivered message. Start
// reading at [Exchange].
package delivery

// MaxStamp is the greatest length of a stamp in bytes. A stamp distinguishes messages that have the same id, such as
// the records of a topic that was created anew. It must be UTF-8.
const MaxStamp = 64

// Differ reports whether two stamps belong to different messages. An empty stamp matches every other.
func Differ(a, b string) bool { return a != "" && b != "" && a != b }

// FlowStepKey is the key under which package flow keeps a running step in its context. A planned stop waits for such a
// step, so a delivery inside it must not wait for the stop.
type FlowStepKey struct{}

// Store is what mirror.Mirror.Deliveries returns. It is also a ledger.Keeper.
type Store interface {
	// Dropped returns the ids of the inherited messages that have failed, and whose source does not redeliver them.
	// They are sorted.
	Dropped() []string
}
