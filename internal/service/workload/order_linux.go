package workload

import (
	"encoding/json"
	"errors"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

// order holds the settings of the keeper, the helper process that starts the user's program (COMMAND). The
// keeper receives them as one JSON argument, followed by COMMAND's path and arguments.
type order struct {
	Instance [8]byte
	// Linger is Obituary.Linger. With 0, the keeper sends no death notice.
	Linger time.Duration `json:",omitempty"`
	// Held is the number of Config.HoldFiles that the keeper inherits.
	Held int `json:",omitempty"`
	// Files has the descriptors above 2 that COMMAND inherits, in ascending order.
	Files []int `json:",omitempty"`
	// Group is the process group that COMMAND joins. With 0, COMMAND gets a new group.
	Group int `json:",omitempty"`
	// Standby is true if COMMAND starts before the instance is master.
	Standby bool `json:",omitempty"`
	// Stop is the signal for a planned stop of COMMAND.
	Stop syscall.Signal
	// StopMain is true if only COMMAND's own process receives that signal, and not its descendants.
	StopMain bool `json:",omitempty"`

	Addresses []vip.Address `json:",omitempty"`
	Notify    []string      `json:",omitempty"`
	Cleanup   []string      `json:",omitempty"`
	Cgroup    Cgroup

	path string // path is the program file of COMMAND. It is empty if the keeper runs no COMMAND.
	argv []string
}

// firstCommandFD returns the first of the keeper's file descriptors that are meant for COMMAND.
func (o order) firstCommandFD() int {
	if o.Linger > 0 {
		return fdNote + 1 + o.Held
	}
	return fdNodeConn + 1 + o.Held
}

// args encodes o as the command-line arguments of the keeper process. parseOrder decodes them.
func (o order) args() []string {
	b, _ := json.Marshal(o) // Marshal cannot fail here, because every field is plain data
	return append([]string{string(b), o.path}, o.argv...)
}

func parseOrder(words []string) (order, error) {
	var o order
	// The words are the JSON, COMMAND's path, and its argv. Without a COMMAND the path is empty, and there is no argv.
	isComplete := len(words) > 2 || (len(words) == 2 && words[1] == "")
	if !isComplete || json.Unmarshal([]byte(words[0]), &o) != nil {
		return order{}, errors.New("keeper: this process is started by interlok-ha run, not by hand")
	}

	o.path = words[1]
	o.argv = words[2:]
	return o, nil
}
