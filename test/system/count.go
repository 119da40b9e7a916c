package system

import "github.com/interlok-ha/interlok-ha/test/effort"

// Count returns the small count only in a plain run, which has neither system tests nor thorough ones. It is for a
// count that the race detector gets in full by day, when [effort.Count] would return the small one.
func Count(plain, full int) int {
	if Wanted() || effort.Thorough() {
		return full
	}
	return plain
}
