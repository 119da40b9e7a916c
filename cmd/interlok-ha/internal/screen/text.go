package screen

import (
	"fmt"
	"math/bits"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// Clock is the layout of the time in the lines of a stream.
const Clock = "15:04:05.000"

// CopyText describes a slave's copy of the cache: which master it replicates, and how far it is behind. It
// returns "" if c is nil, as it is on the master.
func CopyText(c *admin.CacheCopy) string {
	if c == nil {
		return ""
	}
	if c.Of == "" {
		return "a copy, and no master is followed" + PullText(c)
	}
	if c.NoCopy {
		return "no copy here"
	}

	text := "copy of " + c.Of + ", "
	switch {
	case c.Snapshot:
		text += "being fetched anew"
	case !c.Connected:
		text += "which is not reached" + PullText(c)
	case c.Behind == 0:
		text += "complete"
	default:
		text += Count(c.Behind, "record", "records") + " behind"
	}

	if c.LastContactMs > 0 {
		text += ", heard " + AgeText(c.LastContactMs) + " ago"
	}
	return text
}

// PullText is for a slave that is not connected to a master. It returns a clause that says whether the slave updates
// its copy through its peers, or "".
func PullText(c *admin.CacheCopy) string {
	switch {
	case c == nil:
		return ""
	case c.UnchangedMs > 0:
		return "; mirrored through " + c.Through + ", but no record has arrived for " + AgeText(c.UnchangedMs)
	case c.Through != "":
		return "; mirrored through " + c.Through
	case c.Stuck != "":
		return "; not updated, because " + c.Stuck
	}
	return ""
}

// SizeText formats a number of bytes with a fitting unit.
func SizeText(n int64) string {
	if n < 1<<10 {
		return strconv.FormatInt(n, 10) + " B"
	}
	i := min((bits.Len64(uint64(n))-1)/10, 3)
	return fmt.Sprintf("%.1f %ciB", float64(n)/float64(int64(1)<<(10*i)), " KMG"[i])
}

// AgeText formats an age with a fitting unit. An age can be negative after the clock was set back; it is then
// shown as 0.
func AgeText(ms int64) string {
	ms = max(ms, 0)
	switch d := time.Duration(ms) * time.Millisecond; {
	case d < 10*time.Second:
		return fmt.Sprintf("%d ms", ms)
	case d < 10*time.Minute:
		return fmt.Sprintf("%d s", d/time.Second)
	case d < 10*time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	default:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
}

// TookText formats the duration of a step. It returns "" if that is not known.
func TookText(us int64) string {
	switch {
	case us == 0:
		return ""
	case us < 1000:
		return "<1 ms"
	}
	return AgeText(us / 1000)
}

// Count returns a number with the matching noun, such as "1 error" or "2 errors".
func Count[T int | uint64](n T, one, more string) string {
	if n == 1 {
		more = one
	}
	return fmt.Sprint(n, " ", more)
}

// Number formats a number for a table. It returns "" for 0.
func Number[T int | int64 | uint32 | uint64](n T) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}
