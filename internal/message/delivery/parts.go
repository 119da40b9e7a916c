package delivery

import "fmt"

// PartCounts is the progress of a message whose handler calls profiler.Each. Items that were not read yet are not
// counted.
type PartCounts struct {
	Done uint64 `json:"done"`
	// Open counts the parts that are in progress, or need another try.
	Open uint64 `json:"open"`
	// Rejected counts the parts that have failed for good.
	Rejected uint64 `json:"rejected"`
	// Repeated counts the done parts that have needed several tries.
	Repeated uint64 `json:"repeated"`
}

// String returns the counts as an operator reads them, or "" for nil.
func (c *PartCounts) String() string {
	if c == nil {
		return ""
	}
	return fmt.Sprintf("%d done, %d open, %d rejected, %d repeated", c.Done, c.Open, c.Rejected, c.Repeated)
}
