package archive

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A note says for how long a workflow's deliveries are remembered (a promise), or that some were dropped too early (a
// loss). Notes are text, so that an operator can read and remove them. Their keys have a slash, and those of segments
// have none. Each value begins with the time of its entry, because the sides of a split exchange only values that
// differ.
//
//	remember/TIME/WORKFLOW   DECLARED KEPT
//	forgot/WORKFLOW          ENDED CAUSE MACHINES
const (
	promisePrefix = "remember/"
	lossPrefix    = "forgot/"
)

// IsNote reports whether a key of the archive belongs to a note, and not to a segment of ids. A note is a text entry
// that states a workflow's retention time, or that deliveries were dropped too early.
func IsNote(key string) bool { return strings.Contains(key, "/") }

// Entry is an entry of the archive's cache.
type Entry struct {
	Key       string
	Value     []byte
	WrittenAt int64
	// Number identifies the entry within one copy, and Memory is how many bytes it takes there.
	Number uint32
	Memory int64
}

// promise says for how long a workflow's deliveries are remembered.
type promise struct {
	key        string
	keepTime   int64 // for how long the deliveries are remembered, in ms
	declaredAt int64 // when the promise was last declared or renewed
	// keptFor is the time, back from declaredAt, for which the workflow had kept all its deliveries.
	keptFor int64
}

// entry returns the entry of the archive that stores the promise.
func (p promise) entry() Entry {
	return Entry{Key: p.key, Value: fmt.Appendf(nil, "%d %d", p.declaredAt, p.keptFor), WrittenAt: p.declaredAt}
}

// parsePromise decodes an entry with the key remember/TIME/WORKFLOW. ok is false for any other key, and for an invalid
// time.
func parsePromise(e Entry) (workflow string, _ promise, ok bool) {
	rest, ok := strings.CutPrefix(e.Key, promisePrefix)
	if !ok {
		return "", promise{}, false
	}

	text, workflow, _ := strings.Cut(rest, "/")
	d, err := time.ParseDuration(text)
	p := promise{key: strings.Clone(e.Key), keepTime: min(d, MaxTime).Milliseconds(), declaredAt: e.WrittenAt}

	if fields := strings.Fields(string(e.Value)); len(fields) > 1 {
		kept, _ := strconv.ParseInt(fields[1], 10, 64) // An operator may have written any value.
		p.keptFor = max(0, min(kept, p.keepTime))
	}
	return workflow, p, err == nil && d >= MinTime
}

// IsMalformedPromise reports whether a key begins with "remember/", but lacks the valid duration or the workflow of the
// form remember/TIME/WORKFLOW.
func IsMalformedPromise(key string) bool {
	workflow, _, ok := parsePromise(Entry{Key: key})
	return strings.HasPrefix(key, promisePrefix) && (!ok || workflow == "")
}

// renewalPeriod returns the time, in ms, after which the next delivery writes the promise again. It is a 32nd of the
// retention time, but between a second and a minute.
func (p promise) renewalPeriod() int64 { return min(max(p.keepTime/32, 1000), 60_000) }

// lastCoveredEnd returns the latest time at which a delivery can end, and still be kept for the whole retention time.
// That is two renewal periods after the promise was last written.
func (p promise) lastCoveredEnd() int64 { return p.declaredAt + 2*p.renewalPeriod() }

// keepsUntil returns the time until which the promise keeps a record. A record that was written after
// [promise.lastCoveredEnd] is kept too while the promise lasts, because a record can be rewritten long after its
// delivery has ended.
func (p promise) keepsUntil(writtenAt int64) int64 {
	return min(writtenAt, p.lastCoveredEnd()) + p.keepTime
}

// Cause says why deliveries were dropped before their time. The words are stored.
type Cause string

// The causes of a loss.
const (
	NoMemory        Cause = "memory"
	TooManySegments Cause = "segments"
	// EarlierRelease is the cause for a stored eviction by a master of release 0.5.0 or earlier, which had no archive.
	EarlierRelease Cause = "release"
)

// Loss says that deliveries were dropped before their promised time. The zero value means that none were.
type Loss struct {
	Cause Cause
	// EndedAt is when the newest of the dropped deliveries had ended.
	EndedAt int64
	// Machines names the instances whose memory was the limit.
	Machines string
}

// entry returns the entry of the archive that stores the workflow's loss.
func (l Loss) entry(workflow string) Entry {
	value := fmt.Appendf(nil, "%d %s %s", l.EndedAt, l.Cause, l.Machines)
	return Entry{Key: lossPrefix + workflow, Value: value, WrittenAt: l.EndedAt}
}

// parseLoss decodes an entry with the key forgot/WORKFLOW. ok is false for any other key.
func parseLoss(e Entry) (workflow string, _ Loss, ok bool) {
	if workflow, ok = strings.CutPrefix(e.Key, lossPrefix); !ok {
		return "", Loss{}, false
	}

	_, rest, _ := strings.Cut(string(e.Value), " ")
	cause, machines, _ := strings.Cut(rest, " ")
	return workflow, Loss{Cause(cause), e.WrittenAt, machines}, true
}

// includes reports whether l makes o redundant: o records no dropped deliveries, or none that ended later than those
// of l.
func (l Loss) includes(o Loss) bool {
	return o.Cause == "" || (l.Cause != "" && l.EndedAt >= o.EndedAt)
}
