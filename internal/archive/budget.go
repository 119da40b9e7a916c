package archive

import (
	"cmp"
	"slices"
	"strings"
)

// Budget describes the memory for which the archive competes. All sizes are in bytes.
type Budget struct {
	// Limit is what all entries may take on the smallest copy.
	Limit int64
	// Archive, Records and Others are what the archive, the finished messages and all other entries take now.
	Archive, Records, Others int64
	// MapLimit is the memory limit of all replicated maps together, or 0 if the program has none. Maps is their
	// present size, which Others includes.
	MapLimit, Maps int64
	// Reserve is what the maps have to leave for messages. Unlike Limit, it does not depend on a witness.
	Reserve int64
	// Log is what the log may take in the master's memory.
	Log int64
	// Machines has the limit of each copy, by the name of its instance. Room does not need it.
	Machines map[string]int64
}

// These are the default size of the log in memory, and about what the default number of records takes. A small machine
// has less of both, but they grow when its limit is raised.
const usualLog, usualRecords = 64 << 20, 64 << 20

// Room returns how much the archive may take. That is the free memory, or half of what it shares with the records.
func (b *Budget) Room() int64 {
	room := max(b.Limit-b.Records-b.Others, min(b.Archive+b.Records, b.Limit)/2)
	if b.MapLimit > 0 {
		// Release 0.5.0 counts the archive as a map, so it refuses writes or evicts entries when both fill the room.
		// Full maps still leave the reserve for messages.
		room = min(room, max(b.MapLimit-b.Maps, b.Reserve)/2)
	}
	return room
}

// limitFor returns a Limit that leaves the given room.
func (b *Budget) limitFor(room int64) int64 {
	records := min(room, max(b.Records, usualRecords))
	if b.Records > b.Limit/3 { // memory may be what limits them, as with large responses, and then they grow with it
		records = room
	}
	limit := room + records + b.Others
	if b.MapLimit > 0 {
		withReserve := 1 + float64(b.Reserve)/float64(b.MapLimit)
		limit = max(limit, int64(float64(2*room+b.Maps)*withReserve))
	}
	return limit
}

// maxBytesFor returns the value of failover.cache.max.bytes that results in the given Limit. The log takes at most a
// quarter of that setting, and half of the rest is set aside for a snapshot.
func (b *Budget) maxBytesFor(limit int64) int64 {
	return 2*limit + min(2*limit/3, max(b.Log, usualLog))
}

// Smallest names the instance whose memory limits the archive, and those that have hardly more.
func (b *Budget) Smallest() string { return b.machinesBelow(b.Limit + b.Limit/4) }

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
