package mirror

import (
	"bytes"
	"encoding/json"

	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// summarizeRun reduces the run of a durable workflow to what a repeated start needs. The outcome's payload is the run's
// header with only its state. The digest of its input goes into the hash, so that many runs have the same outcome.
// Nothing remains of a child, because a parent that begins anew has to start it again.
func summarizeRun(msg *Message) (_ archive.Item, ok bool) {
	var header struct {
		State       string `json:"state"`
		Child       bool   `json:"child,omitempty"`
		InputDigest string `json:"inputDigest,omitempty"`
	}
	line, _, _ := bytes.Cut(msg.Payload, []byte("\n"))
	if json.Unmarshal(line, &header) != nil {
		return archive.Item{}, false
	}
	if header.Child || IsPart(msg.ID) {
		return archive.Item{Workflow: msg.Workflow}, true
	}

	hash := archive.HashOf(msg.ID, header.InputDigest)
	header.InputDigest = ""

	rest := Message{State: msg.State}
	rest.Payload, _ = json.Marshal(header) // Texts and a bool always have a form in JSON.
	outcome, _ := rest.AppendBinary(nil)   // Its fields are short.
	return archive.Item{Workflow: msg.Workflow, Hash: hash, Outcome: outcome}, true
}
