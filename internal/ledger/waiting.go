package ledger

// Committing reports whether a call waits for its commit.
func (l *Ledger) Committing() bool { return l.committing.Load() > 0 }
