// Package register has the format of the one value that a witness database stores for a cluster (PROTOCOL.md §6.8),
// and the operator's commands on it. The voter of an instance, the command line and the drivers share it.
package register

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// A Register is the record that the witness's database stores for a cluster. It names the holder, the
// instance that has the witness's vote. The holder renews the vote by writing the number of its latest
// heartbeat, which shows the other instances that it is alive.
type Register struct {
	ID     string `json:"id"`               // random id of this register
	Holder string `json:"holder,omitempty"` // id of the instance that has the witness's vote
	Packet uint64 `json:"packet,omitempty"` // number of the heartbeat for which the holder last got the vote
	Term   uint64 `json:"reign,omitempty"`  // epoch of the holder's term as master; 0 = it was not master yet
	Epoch  uint64 `json:"epoch,omitempty"`  // greatest epoch for which the witness has voted

	// DownMs is the lease in ms: the holder's delay × retries, or a longer time if Quiet is set.
	DownMs int64 `json:"down_ms,omitempty"`
	// Quiet is 0 unless the holder writes the register only rarely, to save space in the database. DownMs is then
	// extended, and Quiet keeps the normal lease: the holder's delay × retries in ms.
	Quiet int64 `json:"quiet,omitempty"`

	// Names has the names of the holder and of a few instances from which it receives heartbeats.
	Names  []string `json:"names,omitempty"`
	Life   string   `json:"life,omitempty"`   // State.Life of the database when the register was written
	Voters []byte   `json:"voters,omitempty"` // encoded list of voters at the time of the vote
	// Ordered is true if `interlok-ha witness init` has created or confirmed the register. It then votes even before
	// the instances have agreed on the voters.
	Ordered bool `json:"ordered,omitempty"`

	// Sole names a master that may have committed cache records which no other machine has, because the witness has let
	// its vote count for that master's copy. See PROTOCOL.md §6.9. It has the six bytes of a announce.Machine.
	Sole []byte `json:"sole,omitempty"`
	// SoleEpoch is the epoch of the master that Sole names. The other instances may learn of its term in no other way.
	SoleEpoch uint64 `json:"sole_epoch,omitempty"`
	// Server is the State.Server on which the register was written. A stored register may lack it.
	Server string `json:"server,omitempty"`
	// Name is the holder's name, with which the next master runs the fence command for it. A stored register may
	// lack it.
	Name string `json:"name,omitempty"`
}

// holderBytes is the length of an instance's id.
const holderBytes = 16

// maxDown is the longest valid lease of the witness's vote. The same limit applies to the timeout that a
// heartbeat announces (delay × retries).
const maxDown = 365 * 24 * time.Hour

// Parse decodes the value that is stored in the database. It returns an empty register if the value is
// not valid.
func Parse(value string) (r Register) {
	if json.Unmarshal([]byte(value), &r) != nil {
		return Register{}
	}

	id, err := hex.DecodeString(r.Holder)
	validHolder := err == nil && (len(id) == 0 || len(id) == holderBytes)
	validEpochs := max(r.Epoch, r.Term, r.SoleEpoch) <= announce.MaxEpoch
	validLeases := min(r.DownMs, r.Quiet) >= 0 && max(r.DownMs, r.Quiet) <= maxDown.Milliseconds()
	if !validHolder || !validEpochs || !validLeases {
		return Register{}
	}
	return r
}

// Home returns the [State.Server] on which the value was written, or "" if that is not recorded.
func Home(st State) string { return Parse(st.Value).Server }

// HomeLife returns the [State.Life] in which the value was written, or "" if that is not recorded.
func HomeLife(st State) string { return Parse(st.Value).Life }

// IsCopy reports whether the value was written on another server, and came here by replication or from a backup.
func IsCopy(st State) bool { return isCopyFrom(st, Home(st)) }

func isCopyFrom(st State, home string) bool {
	isOtherServer := home != "" && st.Server != "" && home != st.Server
	return st.Origin != "" || isOtherServer
}

// Of decodes the register in the database. A copy from another server counts as no register, because the
// original may still vote. Of a copy it returns only the fields that keep an epoch from being reused and an outdated
// master from being elected.
func Of(st State) Register {
	r := Parse(st.Value)
	if isCopyFrom(st, r.Server) {
		r = r.WithShortLease()
		return Register{Epoch: r.Epoch, Life: r.Life, DownMs: r.DownMs, Sole: r.Sole, SoleEpoch: r.SoleEpoch}
	}
	return r
}

// CopyError explains to the operator why a copy of the register has no vote.
func CopyError(st State) error {
	here := st.Server
	if st.Origin != "" {
		here += " on another host. If no dump was loaded and only the host name has changed, as in a new container, " +
			"start the other servers of the URL: the register votes again when all of them are seen to have other " +
			"ids. A MariaDB that has loaded no dump may also need a restart, as after OPTIMIZE TABLE"
	}
	return shell.Errorf("the register is a copy: it was written on %s, and this is %s. If this server has replaced "+
		"that one, a master makes a new register as soon as it receives heartbeats of another instance; "+
		"without such a master, run %s, and then %s if nobody takes over. Otherwise correct failover.witness",
		cmp.Or(st.Origin, Home(st)), here, shell.Interlok("witness init"), shell.Interlok("promote --force"))
}

func (r Register) String() string {
	b, _ := json.Marshal(r) // this cannot fail, because the struct contains only strings, numbers and booleans
	return string(b)
}

// LostEpochs is a safety margin for a database that was restored from a backup and may have lost recent
// votes. The witness then skips this many epochs, so that it does not vote twice in the same epoch.
const LostEpochs = 1000

// HighestVotedEpoch returns the highest epoch in which the witness may have voted. Its argument is the database's
// present State.Life. If that has changed, the database may have lost votes, so the result includes a safety margin.
func (r Register) HighestVotedEpoch(life string) uint64 {
	if r.Epoch > 0 && r.Life != life {
		return min(r.Epoch+LostEpochs, announce.MaxEpoch)
	}
	return r.Epoch
}

// quietLease is the shortest lease that WithLongLease sets.
const quietLease = time.Minute

// WithLongLease returns a copy of r with a longer lease, so that the master can renew its vote with fewer
// writes. This saves space in databases that grow with each write.
//
// Failover is not delayed, because the other instances shorten the lease when the master fails.
func (r Register) WithLongLease() Register {
	r.Quiet = r.DownMs
	r.DownMs = min(max(4*r.DownMs, quietLease.Milliseconds()), maxDown.Milliseconds())
	return r
}

// Lease returns how long the witness's vote lasts without a renewal. After that its holder counts as dead.
func (r Register) Lease() time.Duration { return time.Duration(r.DownMs) * time.Millisecond }

// WithShortLease undoes WithLongLease: it returns a copy of r with the normal lease duration.
func (r Register) WithShortLease() Register {
	if r.Quiet > 0 {
		r.DownMs = r.Quiet
		r.Quiet = 0
	}
	return r
}

// VoterList decodes the list of voters that is stored in the database. It returns an empty list if the stored
// one is invalid or missing.
func (r Register) VoterList() (v announce.Voters) {
	_, err := binary.Decode(r.Voters, binary.BigEndian, &v)
	if err != nil || v.Epoch > announce.MaxEpoch || v.Total() >= 2*int(v.Quorum) {
		return announce.Voters{}
	}
	return v
}

// Borrower returns the master that commits cache records alone with the witness's vote, or zero if there is none.
func (r Register) Borrower() (m announce.Machine) {
	_, _ = binary.Decode(r.Sole, binary.BigEndian, &m) // fails if there is none
	return m
}
