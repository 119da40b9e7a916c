package record

// Origin says where a message came from.
type Origin uint8

const (
	// FromProgram is a message that the program itself or folder.Consume has passed to Deliver.
	FromProgram Origin = iota
	// FromRequest is a request over HTTP or gRPC. Its caller gets the stored reply, and may never come again.
	FromRequest
	// FromBroker is a message that an adapter has received from a broker.
	FromBroker
)

// String returns "program", "request" or "broker".
func (o Origin) String() string { return [...]string{"program", "request", "broker"}[o] }

// Origin returns where the message came from. Each request has a fingerprint, and a broker's message that has one says
// so. Only adapters say that their source retries.
func (s *Sender) Origin() Origin {
	switch {
	case s.Fingerprint != "" && !s.IsBroker:
		return FromRequest
	case s.Source == Repeats, s.Source == Ordered:
		return FromBroker
	}
	return FromProgram
}
