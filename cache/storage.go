package cache

// storage is the part of a Cache that knows how much of the copy outlasts a restart.
type storage struct {
	*core

	disk       *disk    // nil: the copy is in memory only
	relied     reliance // needs no lock
	intact     bool     // this copy has every record that this instance's votes were counted for
	intactFrom uint64   // the copy on disk is intact too once it has this record
}

// keepsOnDisk reports whether this instance writes its copy to a file.
func (c *storage) keepsOnDisk() bool { return c.disk != nil && !c.cfg.Unkept }

// storedHere returns the number of the last record of this copy that is synced to the disk.
func (c *storage) storedHere() uint64 {
	if c.disk == nil || c.disk.storedOf != c.local {
		return 0
	}
	return c.disk.storedN
}
