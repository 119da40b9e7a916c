package adminserver

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// Caches are the named caches behind the API. All methods may be called from several goroutines at
// once. Their errors have a kind, which determines the HTTP status.
type Caches interface {
	// Stats returns the state of the caches, and of their replication. It does not block.
	Stats() admin.CacheStats
	// List returns the entries that match q, sorted by key unless q.Order is set. The error has KindUnknown
	// if there is no such cache.
	List(cache string, q admin.CacheQuery) ([]admin.CacheEntry, error)
	// Get returns one entry and its value. If orphan is true, it returns the newest entry that a deposed
	// master wrote under the key but did not replicate. The error has KindUnknown if there is no such cache
	// or key.
	Get(cache, key string, orphan bool) (admin.CacheEntry, []byte, error)
	// Watch passes every future change of the cache to the callback. It returns when ctx ends, the callback
	// returns false or falls too far behind, or the instance stops.
	Watch(ctx context.Context, cache string, each func([]admin.CacheChange) bool) error
	// Put writes an entry. An entry that is in flight is not evicted and does not expire. The error has
	// KindNotMaster, KindTooLarge, KindTimeout, or KindFull if the cache had no free space until ctx ended.
	Put(ctx context.Context, cache, key string, value []byte, inFlight bool) error
	// Remove removes an entry. The error has KindNotMaster, or KindUnknown if there is no such cache or
	// key.
	Remove(ctx context.Context, cache, key string) error
	// DropOrphans removes the orphans of a key: entries that deposed masters wrote but did not replicate. The
	// error has KindNotMaster, or KindUnknown if there is no such cache or key.
	DropOrphans(ctx context.Context, cache, key string) error
}

// Comparer is implemented by [Caches] that can compare their copies with those of the other instances.
type Comparer interface {
	// Compare compares all copies of a cache. The error has KindUnknown if there is no such cache.
	Compare(ctx context.Context, name string) (*cachetypes.Comparison, error)
}

// Exporter is implemented by [Caches] that can return all entries with their values.
type Exporter interface {
	// Export calls the callback for every entry, and stops if it returns false. If the cache does not exist,
	// Export returns an error of KindUnknown.
	Export(name string, each func(*cachetypes.Entry) bool) error
}

// Messages lists, shows and changes the messages that hooks report, and the runs of workflows. It is safe for
// concurrent use, and its errors have a [admin.Kind].
type Messages interface {
	// List returns the q.Limit messages that match q and were changed last.
	List(ctx context.Context, q admin.MessageQuery) admin.MessagePage
	// Walk calls visit for each message that matches q, in no order and without a limit, until visit returns false.
	Walk(ctx context.Context, q admin.MessageQuery, visit func(admin.Message) bool)
	// Show returns all that is known of a message. A brief answer has previews in place of values, and omits the
	// middle of a long timeline.
	Show(ctx context.Context, of admin.MessageRef, brief bool) (admin.MessageDetail, error)
	// Retry resumes a run that has failed, was given up or was cancelled.
	Retry(ctx context.Context, of admin.MessageRef) (admin.Message, error)
	// Cancel ends a message that is in flight.
	Cancel(ctx context.Context, of admin.MessageRef) (admin.Message, error)
}

// Instance is the instance that the API controls. Its methods must be safe for concurrent use. Operations such as
// Switchover block until they are complete. They return errors of type [*admin.Error], whose Kind determines
// the HTTP status.
type Instance interface {
	// Status returns the current status. It does not wait for the network.
	Status() admin.Status
	// Subscribe returns a channel with the events. The first event contains the current state. The channel is
	// closed when ctx ends or the reader is too slow.
	Subscribe(ctx context.Context) <-chan admin.Event
	// Switchover transfers mastership to the named instance, or to the best successor if the name is empty.
	// It waits for the new master's heartbeat. If ctx has no deadline, a default is computed from the stop
	// timeout and the lease.
	Switchover(ctx context.Context, to string) (master string, err error)
	// Drain makes the instance resign, and keeps it from becoming master again until Resume is called.
	// Without force it fails if no other instance could become master.
	Drain(ctx context.Context, force bool) error
	// Resume lets the instance become master again after Drain.
	Resume(ctx context.Context) error
	// Promote makes the instance claim mastership. With force it does so even without the votes of a
	// majority.
	Promote(ctx context.Context, force bool) error
	// Maintenance suspends takeovers in the whole cluster for the given duration. Zero ends the suspension.
	Maintenance(ctx context.Context, d time.Duration) error
}

// Forgetter is an [Instance] that can remove a silent instance from the voters. The operator requests this if the
// instance will not return.
type Forgetter interface {
	Forget(ctx context.Context, name string) error
}

// Waiter is implemented by an [Instance] that supports warm standby, in which the command is already running and
// waits until the instance is master.
type Waiter interface {
	// Wait waits until the instance is master, and returns the environment variables for the term. pid
	// is the process id of the caller.
	Wait(ctx context.Context, pid int) (map[string]string, error)
}
