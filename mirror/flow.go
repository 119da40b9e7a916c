package mirror

import (
	"bytes"
	"errors"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/cachetypes"
)

// The engine of package flow stores its records as messages too. These constants identify them, so that the hooks do
// not change them.
const (
	// RunPrefix begins the id of each run of a workflow.
	RunPrefix = "flow/"
	// PartPrefix begins the ids of the engine's other records, which users do not see as messages.
	PartPrefix = cachetypes.PartPrefix
	// FlowMark begins the payload of each record of the engine.
	FlowMark = `{"flow":`
)

// ErrFlow is the error for a change to a run of package flow by the hooks.
var ErrFlow = errors.New("mirror: the message is a run of a workflow, which resumes by itself")

// Flow reports whether m is a record of the engine of package flow.
func (m *Message) Flow() bool {
	named := strings.HasPrefix(m.ID, RunPrefix) || IsPart(m.ID)
	return named && bytes.HasPrefix(m.Payload, []byte(FlowMark))
}

// IsPart reports whether a key begins with PartPrefix. Lists of messages leave such keys out.
func IsPart(key string) bool { return strings.HasPrefix(key, PartPrefix) }
