package admin

import (
	"fmt"
	"net/http"
	"slices"
)

// The states of a [Declaration].
const (
	DeclaredStarting = "starting"
	DeclaredStarted  = "started"
	DeclaredFailed   = "failed"
	DeclaredStopping = "stopping"
)

const (
	declarePath = "/v1/service"
	maxReason   = 2048 // bytes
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

// Declarer is a [Node] whose command can declare its state. pid is the calling process, or [CommandPID].
type Declarer interface {
	Declare(pid int, d Declaration) (DeclarationAnswer, error)
}

func (a *api) declare(w http.ResponseWriter, r *http.Request) (any, error) {
	var d Declaration
	if err := readBody(w, r, &d); err != nil {
		return nil, err
	}

	node, ok := a.Node.(Declarer)
	pid, err := callerPID(r)
	switch {
	case !slices.Contains([]string{DeclaredStarting, DeclaredStarted, DeclaredFailed, DeclaredStopping}, d.State):
		return nil, usage(fmt.Sprintf("state is %.64q", d.State), "write starting, started, failed or stopping")
	case len(d.Reason) > maxReason:
		return nil, usage(fmt.Sprintf("reason has %d bytes", len(d.Reason)), fmt.Sprintf("send at most %d", maxReason))
	case !ok || err != nil:
		return nil, &Error{Kind: KindRefused, Detail: "only the command started by this instance may declare its state"}
	}

	return node.Declare(pid, d)
}
