package call

import "time"

// A reported message skips nothing, and has producers in place of effects. It also uses Step, StepEnd, Renew and End.

// BeginReport reserves a reported message. With the number of an attempt that is in progress, it replaces that attempt.
type BeginReport struct {
	// Delivery, Workflow, Message, Stamp, Remember and Interrupt are as in [Begin].
	Delivery                 uint64
	Workflow, Message, Stamp string
	Remember                 time.Duration
	Interrupt                func(why error)

	// Instance distinguishes the workflows with one name for the plugins. It is not stored.
	Instance string
	// Once refuses a message that the workflow has completed.
	Once bool
	// Undeclared says that the program has not declared what a repeated id means, so the workflow must not publish.
	Undeclared bool
	// Redelivers says that the source delivers the message again if it gets no answer.
	Redelivers bool
	// Payload is the content of the message, or nil. The ledger copies it.
	Payload []byte
}

// Publish commits the start of a producer.
type Publish struct {
	// Delivery, Name, Instance and Run are as in [Step].
	Delivery            uint64
	Name, Instance, Run string

	// Parcel is the id of what the producer publishes, if that differs from the id of its message. Digest identifies
	// the content.
	Parcel, Digest string
	// Listed says that the message only lists the parcel. Other steps may still have to process that id, and would be
	// skipped if it had a record that is done.
	Listed bool
	// OnSlave says that the producer must not run on a lone master without a quorum. Its start has to be on a slave, or
	// on a quorum of voters.
	OnSlave bool
	// Begun says that the producer has begun without asking. The call waits for nothing, and only lists its parcel.
	Begun bool
}

// PublishEnd stores the outcome of a producer.
type PublishEnd struct {
	Delivery uint64
	Run      string
	// Parcel gets the outcome even if the producer has outlived its workflow.
	Parcel  string
	Outcome Outcome
	Error   string
	Took    time.Duration
}

// Commit waits until all that is recorded is committed.
type Commit struct{}

// Seen asks whether the message or the parcel with this id is done.
type Seen struct{ ID string }

func (*BeginReport) isCall() {}
func (*Publish) isCall()     {}
func (*PublishEnd) isCall()  {}
func (*Commit) isCall()      {}
func (*Seen) isCall()        {}
