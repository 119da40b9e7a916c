package runs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// HeaderOf returns the name and the header of the run that a message stores. ok is false if it stores no run.
func HeaderOf(m *codec.Envelope) (name flowapi.Run, h Header, ok bool) {
	rest, named := strings.CutPrefix(m.ID, codec.RunPrefix)
	if !named || m.IsMessage() {
		return name, h, false
	}

	name.Workflow, name.ID, _ = strings.Cut(rest, "/")
	line, _, _ := bytes.Cut(m.Payload, []byte("\n"))
	err := json.Unmarshal(line, &h)
	return name, h, err == nil
}

// orderedMark begins the payload of a run that has an order key, and is not done.
var orderedMark = fmt.Appendf(nil, "%s%d,", codec.FlowMark, formatOrdered)

// NeedsOrder reports whether a message stores a run that has an order key, and is not done. It decodes nothing.
func NeedsOrder(m *codec.Envelope) bool {
	return strings.HasPrefix(m.ID, codec.RunPrefix) && bytes.HasPrefix(m.Payload, orderedMark)
}

// PeekHeader returns only the state and the creation time of a stored run, many times faster than HeaderOf. It relies
// on the order in which all releases write the fields. If the order differs, it decodes the whole header.
func PeekHeader(m *codec.Envelope) (state string, created int64, ok bool) {
	if !strings.HasPrefix(m.ID, codec.RunPrefix) || m.IsMessage() {
		return "", 0, false
	}

	rest := bytes.TrimLeft(m.Payload[len(codec.FlowMark):], "0123456789")
	rest, hasState := bytes.CutPrefix(rest, []byte(`,"state":"`))
	word, rest, _ := bytes.Cut(rest, []byte(`"`))
	rest, hasCreated := bytes.CutPrefix(rest, []byte(`,"created":`))
	created, err := strconv.ParseInt(string(rest[:max(0, bytes.IndexAny(rest, ",}"))]), 10, 64)
	if hasState && hasCreated && err == nil {
		return string(word), created, true
	}

	_, h, ok := HeaderOf(m)
	return h.State, h.Created, ok
}
