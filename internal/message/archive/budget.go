package archive

import (
	"cmp"
	"slices"
	"strings"
)

// Budget describes the memory for which the archive competes. All sizes are in bytes.
type Budget struct {
	// Limit is the memory that all entries may take on the copy with the least memory.
	Limit int64

	// Archive, Records and Others are the present memory of the archive, of the finished messages, and of all other
	// entries.
	Archive, Records, Others int64

	// Details is the part of Others that the details of messages take within their share.
	Details int64

	// MapLimit is the memory limit of all replicated maps together, or 0 if the program has none. Maps is their
	// present size, which Others includes.
	MapLimit, Maps int64

	// Reserve is the memory that the maps have to leave for messages. Unlike Limit, it does not depend on the instances
	// that never become master.
	Reserve int64

	// Log is the memory that the replication log may take on the master.
	Log int64

	// Machines has the memory limit of each copy of the cache, by the name of its instance. It only serves to name
	// machines in advice, so [Budget.Room] works without it.
	Machines map[string]int64
}

// defaultLogBytes is the default size of the log in memory, and defaultRecordBytes is about the memory of the default
// number of records. A small machine has less of both, but they grow when its limit is raised.
const defaultLogBytes, defaultRecordBytes = 64 << 20, 64 << 20

// Room returns how much memory the archive may take. That is the memory that other entries leave, but at least half of
// what the archive and the records take together.
func (b *Budget) Room() int64 {
	spare := b.Limit - b.Records - b.Others
	assured := min(b.Archive+b.Records, b.Limit) / 2
	if b.MapLimit == 0 {
		return max(spare, assured)
	}

	// The maps may grow to their limit at any time. So the archive takes only half of what they leave free, or half of
	// the reserve for messages, which even full maps leave.
	most := max(b.MapLimit-b.Maps, b.Reserve) / 2

	// When memory is short, the archive gives up as large a part of that for the details as the records do.
	partForDetails := float64(b.Details) / float64(max(1, b.Archive+b.Records+b.Details))
	assured = min(assured, most-int64(float64(most)*partForDetails))
	return min(max(spare, assured), most)
}

// limitFor returns a value of Limit that leaves room bytes for the archive, beside the finished messages and all other
// entries.
func (b *Budget) limitFor(room int64) int64 {
	records := min(room, max(b.Records, defaultRecordBytes))
	// Memory may be what limits the records, as with large responses. They then grow with the limit.
	if b.Records > b.Limit/3 {
		records = room
	}

	limit := room + records + b.Others

	// With replicated maps, Room allows the archive only half of what the maps leave free.
	if b.MapLimit > 0 {
		withReserve := 1 + float64(b.Reserve)/float64(b.MapLimit)
		limit = max(limit, int64(float64(2*room+b.Maps)*withReserve))
	}
	return limit
}

// maxBytesFor returns the value of failover.cache.max.bytes that results in the given Limit. The log takes at most a
// quarter of that setting, and half of the rest is set aside for a snapshot.
func (b *Budget) maxBytesFor(limit int64) int64 {
	return 2*limit + min(2*limit/3, max(b.Log, defaultLogBytes))
}

// Smallest names the instance whose memory limits the archive, and those that have hardly more.
func (b *Budget) Smallest() string { return b.machinesBelow(b.Limit + b.Limit/4) }

// machinesBelow returns the names of the instances that have less memory than limit, as a text for the operator.
func (b *Budget) machinesBelow(limit int64) string {
	var names []string
	for name, has := range b.Machines {
		if has < limit {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return cmp.Or(strings.Join(names, ", "), "each machine")
}
