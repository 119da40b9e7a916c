package admin

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// DefaultCache is the name of the default cache. If no cache has this name, the first one is the
// default.
const DefaultCache = "FAILOVER_CACHE"

// CacheLine is one entry of an export.
type CacheLine struct {
	Cache string `json:"cache"`
	Key   string `json:"key"`
	// KeyEncoding is the encoding of Key, and Encoding that of Value: "base64", or empty for plain text.
	KeyEncoding string  `json:"keyEncoding,omitempty"`
	InFlight    bool    `json:"inFlight"`
	Value       *string `json:"value"`
	Encoding    string  `json:"encoding,omitempty"`
	// IfAbsent skips this line if the cache already has an entry with this key.
	IfAbsent bool `json:"ifAbsent,omitempty"`
}

// CacheQuery selects entries of a cache.
type CacheQuery struct {
	After    string // only entries after this key
	Limit    int    // maximum number of entries to return; exceeded only by entries with the same key as the last one
	State    string // only entries in this state; empty = any state
	Workflow string // only messages of this workflow; empty = any entry
	OlderMs  int64  // only entries whose last write is at least this old
	Orphans  bool   // whether to return only orphans: entries that deposed masters wrote but did not replicate
	// LastMs, if not 0, selects the messages that were changed last: by the instance that made the newest change to a
	// message, and at most this many milliseconds before that change.
	LastMs int64
	// Order, if empty, sorts the entries by key. An unsorted listing is much cheaper: pass [AnyOrder] for the
	// first page, and the returned [CachePage].Order for later pages. Orphans are always sorted.
	Order string
	// Prefix selects the entries whose keys begin with it.
	Prefix string
}

// AnyOrder is a value of [CacheQuery].Order with which the instance chooses the cheapest order.
const AnyOrder = "any"

// CacheStats describes the caches of an instance, and their replication.
type CacheStats struct {
	Instance string `json:"instance"`
	// Role is the instance's role in the replication of the cache. Only the master writes.
	Role string `json:"role"`
	// Epoch and Seq are the position of the last record in the cache's replication log.
	Epoch   uint64 `json:"epoch"`
	Seq     uint64 `json:"seq"`
	Address string `json:"address"`
	// Members is the number of instances that gossip has found, including this one.
	Members int `json:"members"`
	// RingBytes is the memory used by log records that slaves may still need.
	RingBytes int64        `json:"ringBytes"`
	Caches    []NamedCache `json:"caches"`
	// Copy says how complete the copy of this slave is. It is nil on the master.
	Copy *CacheCopy `json:"copy"`
	// Lost is set if this master may be missing entries that the previous master had. It explains why.
	Lost string `json:"lost,omitempty"`
	// Slaves describes the replication streams to the slaves. A slave has them from the master, which reported them
	// SlavesAgeMs ago. If it lacks that report, SlavesUnknown says why.
	Slaves        []CacheSlave `json:"slaves"`
	SlavesAgeMs   int64        `json:"slavesAgeMs,omitempty"`
	SlavesUnknown string       `json:"slavesUnknown,omitempty"`
	// Counters contains numbers that never decrease while the instance runs.
	Counters map[string]uint64 `json:"counters"`
	// Order is an opaque id that changes when the instance restarts. A restart reorders the stored entries,
	// so an unsorted listing cannot continue with its next page once the id has changed.
	Order string `json:"-"`
	// Position is the current position in the log. A listing returns it as [CachePage].Position.
	Position string `json:"-"`
	// Terms lists the terms of the log, if the request has the parameter "terms".
	Terms []cachetypes.LogTerm `json:"terms,omitempty"`
	// Remembered lists the workflows that have archived ids, or have declared a time with profiler.Remember.
	Remembered []Remembered `json:"remembered,omitempty"`
	// MemoryBytes is the memory that the entries of all caches take, including their bookkeeping.
	MemoryBytes int64 `json:"memoryBytes,omitempty"`
	// MaxMemoryBytes is the entries' share of failover.cache.max.bytes. A master reports the lowest share among itself
	// and its possible successors, because it evicts by that one.
	MaxMemoryBytes int64 `json:"maxMemoryBytes,omitempty"`
}

// Remembered says for how long a workflow recognises its deliveries.
type Remembered struct {
	Workflow string `json:"workflow"`
	// PromisedMs is the longest time that the workflow has declared with profiler.Remember, and that still applies.
	// Without one, it is seven days.
	PromisedMs int64 `json:"promisedMs"`
	// RetentionMs is how far back all deliveries are recognised. It grows until it equals PromisedMs.
	RetentionMs int64 `json:"retentionMs"`
	// Archived counts the ids in the archive, and Bytes is the memory that they use.
	Archived int64 `json:"archived"`
	Bytes    int64 `json:"bytes"`
	// Key is the key of the entry in the cache FAILOVER_ARCHIVE that stores the declared time.
	Key string `json:"key,omitempty"`
}

// Named returns the cache with the given name, or the default cache if name is empty. If there is no such
// cache, it returns an error of KindUnknown.
func (s CacheStats) Named(name string) (NamedCache, error) {
	var names []string
	for _, c := range s.Caches {
		if c.Name == cmp.Or(name, DefaultCache) {
			return c, nil
		}
		names = append(names, c.Name)
	}

	switch {
	case len(names) == 0:
		return NamedCache{}, NoCache()
	case name == "":
		return s.Caches[0], nil
	}
	return NamedCache{}, &Error{
		Kind:   KindUnknown,
		Detail: fmt.Sprintf("no cache is named %q", name),
		Mend:   "the caches are: " + strings.Join(names, ", "),
	}
}

// NoCache returns the error of an instance that has no cache.
func NoCache() error {
	return &Error{Kind: KindUnknown, Detail: "this instance keeps no cache"}
}

// NamedCache describes one cache.
type NamedCache struct {
	Name string `json:"name"`
	// Entries is the number of entries, including those in flight.
	Entries  int   `json:"entries"`
	InFlight int   `json:"inFlight"`
	Orphans  int   `json:"orphans"`
	Bytes    int64 `json:"bytes"`
	// MaxEntries limits the number of entries, not counting those in flight. 0 means no limit.
	MaxEntries        int   `json:"maxEntries"`
	Eternal           bool  `json:"eternal"`
	TimeToIdleSeconds int64 `json:"timeToIdleSeconds"`
	TimeToLiveSeconds int64 `json:"timeToLiveSeconds"`
	Synchronous       bool  `json:"synchronous"`
	// RetentionMs is how far back the ids of finished runs and messages are recognised.
	RetentionMs int64 `json:"retentionMs,omitempty"`
	// MaxMessages limits the finished messages and runs. If it is set, MaxEntries limits only the other entries.
	MaxMessages int `json:"maxMessages,omitempty"`
}

// CacheCopy describes a slave's copy of the cache, and the replication stream from the master.
type CacheCopy struct {
	// Of is the name of the master that this slave replicates from, or empty if there is no master.
	Of        string `json:"of"`
	Connected bool   `json:"connected"`
	// Behind is how many log records the copy lacked at the last contact with the master.
	Behind uint64 `json:"behind"`
	// LastContactMs is the time since the last contact with the master, or 0 if the stream is not connected.
	LastContactMs int64 `json:"lastContactMs"`
	// InStep reports whether this slave is in sync, so that it can take a backup.
	InStep bool `json:"inStep"`
	// Snapshot is true while the whole cache is being transferred.
	Snapshot bool `json:"snapshot"`
	// NoCopy reports that this instance keeps no entries, because failover.cache.copy is false or
	// because they do not fit into its memory.
	NoCopy bool `json:"noCopy,omitempty"`
	// Through is the name of the peer from which this slave pulls the entries while it is not connected.
	Through string `json:"through,omitempty"`
	// UnchangedMs is how long the pulls have returned no new record, if that is ten seconds or more. Either the master
	// is idle, or the peer cannot reach the master either.
	UnchangedMs int64 `json:"unchangedMs,omitempty"`
	// Stuck says why no peer can update this copy while it is not connected, if that is known.
	Stuck string `json:"stuck,omitempty"`
}

// CacheSlave describes the master's replication stream to one slave.
type CacheSlave struct {
	Name          string `json:"name"`
	ID            string `json:"id"`
	Address       string `json:"address"`
	Acked         uint64 `json:"acked"`
	Behind        uint64 `json:"behind"`
	LastContactMs int64  `json:"lastContactMs"`
	InStep        bool   `json:"inStep"`
	Snapshot      bool   `json:"snapshot"`
	// NoCopy reports that this slave keeps no entries.
	NoCopy bool `json:"noCopy,omitempty"`
	// BehindBytes is the size of the records that a slave out of sync lacks, as far as the master's log has them.
	BehindBytes int64 `json:"behindBytes,omitempty"`
}
