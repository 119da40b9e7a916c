package runs

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// Cache is the part of cache.Internal that the engine uses.
type Cache interface {
	Archive() archive.Store
	Call(ctx context.Context, request []byte) (answer []byte, err error)
	HeldOrAlone(ctx context.Context, at cachetypes.Pos) error
	Pos() cachetypes.Pos
}

// Entries is the part of cache.Named in which the engine stores its runs.
type Entries interface {
	Amender() cachetypes.Amender
	Blocks() cachetypes.Blocks
	CanDouble() bool
	CanGrow(factor int64) bool
	FlightChanges(cur *cachetypes.FlightCursor) (changes cachetypes.FlightChanges)
	HasMessage(id string) bool
	KeysWithPrefix(prefix string) (keys []string)
	Message(id string) (cachetypes.Entry, bool)
	Room(key string, size, others int) error
	WalkInFlight(after string, each func(*cachetypes.Entry) bool)
	WalkInFlightExcept(after string, skip func(value []byte) bool, each func(*cachetypes.Entry) bool)
	Write(ctx context.Context, key string, value []byte, inFlight bool) (cachetypes.Pos, error)
}

// Spec is the part of cache.Spec that matters to the engine.
type Spec struct {
	MaxEntries int
	// HasLocalWrites is true if puts or updates are not replicated, so that no successor could continue a run.
	HasLocalWrites bool
}
