package admin

import (
	"fmt"
	"time"
)

// DefaultMaintenance is how long maintenance suspends takeovers if the request contains no duration.
const DefaultMaintenance = "30m"

// maxMaintenance is the longest time for which takeovers can be suspended. Heartbeats carry the remaining
// time as a 32-bit count of milliseconds, which overflows after 49.7 days.
const maxMaintenance = 49 * 24 * time.Hour

// ParseMaintenance parses the duration of a maintenance window, such as "30m". It returns an [Error] of
// [KindUsage] unless the duration is positive and at most 49 days.
func ParseMaintenance(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 || d > maxMaintenance {
		wrong := fmt.Sprintf("%q is not a duration above zero and up to 49 days (%.0fh)", text, maxMaintenance.Hours())
		return 0, Usage(wrong, "write for example 30m or 2h; there is no unit for days, so a week is 168h")
	}
	return d, nil
}
