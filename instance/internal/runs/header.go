package runs

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/flowapi"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// HeaderOf returns the name and the header of the run that a message stores. ok is false if it stores no run.
func HeaderOf(m *mirror.Message) (name flowapi.Run, h Header, ok bool) {
	rest, named := strings.CutPrefix(m.ID, mirror.RunPrefix)
	if !named || !m.Flow() {
		return name, h, false
	}
	name.Workflow, name.ID, _ = strings.Cut(rest, "/")
	line, _, _ := bytes.Cut(m.Payload, []byte("\n"))
	err := json.Unmarshal(line, &h)
	return name, h, err == nil
}
