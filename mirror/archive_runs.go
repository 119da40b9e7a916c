package mirror

import (
	"bytes"
	"encoding/json"

	"github.com/interlok-ha/interlok-ha/internal/archive"
)

// summarizeRun reduces the run of a durable workflow to what a repeated start needs. The outcome's payload is the run's
// header with only its state. Nothing remains of a child, because a parent that begins anew has to start it again.
func summarizeRun(msg *Message) (_ archive.Item, ok bool) {
	var header struct {
		State string `json:"state"`
		Child bool   `json:"child,omitempty"`
	}
	line, _, _ := bytes.Cut(msg.Payload, []byte("\n"))
	if json.Unmarshal(line, &header) != nil {
		return archive.Item{}, false
	}
	if header.Child || IsPart(msg.ID) {
		return archive.Item{Workflow: msg.Workflow}, true
	}

	rest := Message{State: msg.State}
	rest.Payload, _ = json.Marshal(header) // A text and a bool always have a form in JSON.
	outcome, _ := rest.AppendBinary(nil)   // Its fields are short.
	return archive.Item{Workflow: msg.Workflow, Hash: archive.HashOf(msg.ID, ""), Outcome: outcome}, true
}
