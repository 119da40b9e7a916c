package delivery

// InputGoneKey is a key in the context of a delivery without an exchange. Its value is a func() bool, which reports
// whether the handler has removed the message from its source, so that no successor would run that handler again.
type InputGoneKey struct{}
