package witness

import (
	"encoding/hex"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Master returns the other instance that has the witness's vote as master, and the epoch of its term. The epoch is 0
// if there is none, or if its release has not stored its name.
func (v *Voter) Master() (id heartbeat.InstanceID, name string, epoch uint64) {
	r := &v.reg
	if !v.trusted() || r.Holder == v.self || r.Name == "" || len(r.Name) > heartbeat.MaxName {
		return id, "", 0
	}
	_, _ = hex.Decode(id[:], []byte(r.Holder)) // parse has checked it
	return id, r.Name, r.Reign
}
