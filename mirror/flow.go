package mirror

import (
	"bytes"
	"errors"
	"strings"

	"github.com/interlok-ha/interlok-ha/cache"
)

// The engine of package flow stores its records as messages too, and the hooks leave those alone.
const (
	// RunPrefix begins the id of each run of a workflow.
	RunPrefix = "flow/"
	// PartPrefix begins the ids of the engine's other records, which are no messages to users.
	PartPrefix = cache.PartPrefix
	// FlowMark begins the payload of all of them.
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
