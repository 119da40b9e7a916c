package cachetypes

// Stripper finds and removes the details of a value, which only an operator reads, such as labels. Details have a share
// of the memory, and beyond it use only what is spare.
type Stripper interface {
	// DetailSize returns how many bytes of a value are details.
	DetailSize(value []byte) int
	// WithoutDetails returns a value without its details. predates reports whether the value was written before the
	// entry with another key. The result gets a new record number, so this is the last chance to find that out.
	WithoutDetails(value []byte, predates func(key string) bool) []byte
}
