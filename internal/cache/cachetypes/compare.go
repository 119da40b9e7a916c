package cachetypes

// Comparison is the result of cache.Named.Compare, as the API returns it.
type Comparison struct {
	Cache string `json:"cache"`
	// Epoch and Seq are the position of the record at which the copies were compared.
	Epoch uint64 `json:"epoch"`
	Seq   uint64 `json:"seq"`
	// Equal means that all copies which could be compared are equal.
	Equal bool `json:"equal"`
	// Copies has one digest per instance. The first is from the instance that ran the comparison.
	Copies []ComparedCopy `json:"copies"`
	// Differing lists up to 1000 entries that are not the same in all copies. More is true if the list was
	// cut off. The list can be empty although Equal is false, if a snapshot has repaired a copy in the
	// meantime. Beyond 8 million entries it may leave out entries that another copy lacks.
	Differing []Difference `json:"differing"`
	More      bool         `json:"more,omitempty"`
}

// ComparedCopy is the digest of one copy.
type ComparedCopy struct {
	Instance string `json:"instance"`
	// ID is the id of a peer's process, as in the status. It is "" for the first copy.
	ID      string `json:"id,omitempty"`
	Entries uint64 `json:"entries"`
	// Digest is a hash of the record numbers, keys, values and flags of all entries. It is "" if the copy
	// could not be compared, and Fault then says why.
	Digest string `json:"digest"`
	Fault  string `json:"fault,omitempty"`
	// FileFault says what is wrong with the copy on disk.
	FileFault string `json:"fileFault,omitempty"`
}

// Difference is an entry that is not the same in all copies.
type Difference struct {
	Key         string `json:"key"`
	KeyEncoding string `json:"keyEncoding,omitempty"`
	// Versions describes the entry in each copy, in the order of Comparison.Copies. Ignore the version of a
	// copy that has a Fault.
	Versions []Version `json:"versions"`
}

// Version describes an entry in one copy. A Seq of 0 means that the copy does not have the entry.
type Version struct {
	Seq  uint64 `json:"seq"`
	Size int    `json:"size"`
	// Sum is a checksum of key, value and flags.
	Sum uint32 `json:"sum"`
}

// Gap says which writes of a cache file a log lacks. A removal counts as a write.
type Gap int

// The results of cache.Internal.CompareDir.
const (
	NoGap      Gap = iota
	GapInTerm      // the log has the term of the file's last write, but not that write
	GapOfTerms     // the log lacks the whole term of the file's last write
)
