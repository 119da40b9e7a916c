package admin

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// PositionFormat is the format of [CachePage].Position: the epoch and the number of a record.
const PositionFormat = "%d-%d"

// FormatPosition returns a position in the log in the format of [CachePage].Position.
func FormatPosition(at cachetypes.Pos) string { return fmt.Sprintf(PositionFormat, at.Epoch, at.N) }
