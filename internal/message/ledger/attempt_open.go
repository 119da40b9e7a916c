package ledger

// attemptChange is a reason for which the last attempt of a message becomes open, or is no longer open.
type attemptChange uint8

const (
	// attemptBegun is the start of an attempt. If nothing else follows, the next delivery counts a crash.
	attemptBegun attemptChange = iota
	// attemptEnded is the end of a delivery, with any outcome.
	attemptEnded
	// attemptWithdrawn is an attempt whose handler never runs. Either its start could not be committed, or it was
	// begun only to store a refusal.
	attemptWithdrawn
	// attemptWrittenOff says that a crash of the last attempt no longer matters, because the message is given up,
	// replaced, or retried by an operator.
	attemptWrittenOff
)

// markAttempt changes Tries.Open. It is the only code that does, apart from that which decodes a stored record.
func (t *Tries) markAttempt(change attemptChange) { t.Open = change == attemptBegun }
