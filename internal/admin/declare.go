package admin

// The states of a [Declaration].
const (
	DeclaredStarting = "starting"
	DeclaredStarted  = "started"
	DeclaredFailed   = "failed"
	DeclaredStopping = "stopping"
)

// Declaration is what the command says about its own state.
type Declaration struct {
	// State is "starting", "started", "failed" if the start has failed, or "stopping".
	State string `json:"state"`
	// Reason says what the start is waiting for, or why it has failed. It has at most 2048 bytes.
	Reason string `json:"reason,omitempty"`
}

// DeclarationAnswer has the settings that a command needs for its reports.
type DeclarationAnswer struct {
	// MaxPayload is the size of the largest payload that is kept, in bytes. It is 0 without failover.profiler.payload.
	MaxPayload int `json:"maxPayload"`
}
