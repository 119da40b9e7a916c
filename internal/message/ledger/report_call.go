package ledger

// MaxReported limits the id of a reported message or a parcel, and the name of its workflow or step, in bytes.
const MaxReported = 1 << 10

// These modes of OpBegin begin a reported message. Unlike a delivery it skips nothing, and has producers in place of
// effects.
const (
	// Again begins the message whatever its earlier attempts have done. With the number of an attempt that is in
	// progress, it replaces that attempt.
	Again Mode = "again"
	// Once refuses a message that the workflow has completed.
	Once Mode = "once"
)

// These operations serve reported messages.
const (
	OpPublish    Op = "publish"     // commits the start of a producer
	OpPublishEnd Op = "publish-end" // stores its outcome
	OpCommit     Op = "commit"      // waits until all that is recorded is committed
	OpSeen       Op = "seen"        // answers AnswerCompleted if a message or a parcel is done
)

// Begun is the mode of OpPublish for a producer that has begun without asking. The call waits for nothing.
const Begun Mode = "begun"

// Listed is the mode of OpPublish for a producer whose message only lists its parcel. Other steps may still have to
// process that id, and would be skipped if it had a record that is done.
const Listed Mode = "listed"

// OnSlave is the mode of OpPublish for a producer that must not run on a lone master without a quorum. Its start has to
// be on a slave, or on a quorum of voters.
const OnSlave Mode = "on-slave"

// Replicated is a [Store] that has copies on other machines.
type Replicated interface {
	// CommitOnSlave is like Commit, and returns its error as uncommitted. It returns unreplicated if the writes are
	// committed only because a master without a quorum may work alone.
	CommitOnSlave() (uncommitted, unreplicated error)
}

// Interrupted is the mode of OpEnd for a reported message that has failed through the cluster's fault. It stays in
// flight.
const Interrupted Mode = "interrupted"

// IsReport reports whether the call begins a reported message.
func (c *Call) IsReport() bool { return c.Op == OpBegin && (c.Mode == Again || c.Mode == Once) }
