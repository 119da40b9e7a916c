package delivery

// Rehearsal is the part of an [Exchange] that concerns a rehearsal, in which Deliver calls its function several times.
// An adapter that leaves it empty is not rehearsed.
type Rehearsal struct {
	// MayRestart says that the function passed to Deliver gives the handler a fresh input and response in each call.
	MayRestart bool
	// WhyNot may say why MayRestart is false, and what the developer can do about that.
	WhyNot string
	// Run is set by Deliver before each call of its function. It counts from 1 in a rehearsal, and is otherwise 0.
	Run int
	// WholeReply adds to the stored reply of the latest run what only its first caller gets. It may be nil.
	WholeReply func(stored Reply) Reply
}

// InputGoneKey is a key in the context of a delivery without an exchange. Its value is a func() bool, which reports
// whether the handler has removed the message from its source, so that no successor would run that handler again.
type InputGoneKey struct{}
