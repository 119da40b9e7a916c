package dbvote

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/announce"
	"github.com/interlok-ha/interlok-ha/internal/schemes"
	"github.com/interlok-ha/interlok-ha/internal/shell"
	"github.com/interlok-ha/interlok-ha/witness"
)

// A register is the record that the witness's database stores for a cluster. It names the holder, the
// instance that has the witness's vote. The holder renews the vote by writing the number of its latest
// heartbeat, which shows the other instances that it is alive.
type register struct {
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

// maxDown is the longest valid lease of the witness's vote. The same limit applies to the timeout that a
// heartbeat announces (delay × retries).
const maxDown = 365 * 24 * time.Hour

// parse decodes the value that is stored in the database. It returns an empty register if the value is
// not valid.
func parse(value string) (r register) {
	if json.Unmarshal([]byte(value), &r) != nil {
		return register{}
	}

	id, err := hex.DecodeString(r.Holder)
	validHolder := err == nil && (len(id) == 0 || len(id) == len(heartbeat.InstanceID{}))
	validEpochs := max(r.Epoch, r.Term, r.SoleEpoch) <= heartbeat.MaxEpoch
	validLeases := min(r.DownMs, r.Quiet) >= 0 && max(r.DownMs, r.Quiet) <= maxDown.Milliseconds()
	if !validHolder || !validEpochs || !validLeases {
		return register{}
	}
	return r
}

// Home returns the [witness.State.Server] on which the value was written, or "" if that is not recorded.
func Home(st witness.State) string { return parse(st.Value).Server }

// HomeLife returns the [witness.State.Life] in which the value was written, or "" if that is not recorded.
func HomeLife(st witness.State) string { return parse(st.Value).Life }

// IsCopy reports whether the value was written on another server, and came here by replication or from a backup.
func IsCopy(st witness.State) bool { return isCopyFrom(st, Home(st)) }

func isCopyFrom(st witness.State, home string) bool {
	isOtherServer := home != "" && st.Server != "" && home != st.Server
	return st.Origin != "" || isOtherServer
}

// registerOf decodes the register in the database. A copy from another server counts as no register, because the
// original may still vote. Of a copy it returns only the fields that keep an epoch from being reused and an outdated
// master from being elected.
func registerOf(st witness.State) register {
	r := parse(st.Value)
	if isCopyFrom(st, r.Server) {
		r = r.withShortLease()
		return register{Epoch: r.Epoch, Life: r.Life, DownMs: r.DownMs, Sole: r.Sole, SoleEpoch: r.SoleEpoch}
	}
	return r
}

// errCopied explains to the operator why a copy of the register has no vote.
func errCopied(st witness.State) error {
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

func (r register) String() string {
	b, _ := json.Marshal(r) // this cannot fail, because the struct contains only strings, numbers and booleans
	return string(b)
}

// New returns the initial database value for a witness with the given id. A vote in the database's previous
// state, old, may still be valid. The new value therefore keeps that vote's lease duration, which the witness
// waits out before it votes again.
func New(id string, old witness.State) string {
	was := parse(old.Value).withShortLease()
	return register{
		ID:      id,
		Epoch:   was.highestVotedEpoch(old.Life),
		DownMs:  was.DownMs,
		Life:    old.Life,
		Ordered: true,
	}.String()
}

// Init implements `interlok-ha witness init`: it initializes the database as a witness, and returns the
// witness's id. If the database already is a witness, its id and its current vote are kept, because the
// master may depend on them.
func Init(ctx context.Context, store witness.Store) (id string, err error) {
	for old, err := store.Read(ctx); ; { // repeat this if another instance wrote between the read and the swap
		if err != nil {
			return "", err
		}

		r := registerOf(old)
		if r.Ordered {
			return r.ID, nil
		}

		r.Server = old.Server
		if IsCopy(old) { // the new register must not look as if it came from the other server
			r.Epoch = r.highestVotedEpoch(old.Life)
			r.Life = old.Life
		}

		r.ID = cmp.Or(r.ID, rand.Text())
		r.Ordered = true
		// Clear the stored list of voters, because it may name machines that have lost their state. A master writes its
		// own list again.
		r.Voters = nil
		old, err = store.Swap(ctx, old.Value, r.String())
	}
}

// Look describes the state of the witness for an operator, including which instance last had its vote. It
// returns an error if the database cannot be read or written.
func Look(ctx context.Context, store witness.Store) (shell.Text, error) {
	st, err := store.Read(ctx)
	if err == nil {
		if _, err = store.Swap(ctx, st.Value, st.Value); err != nil {
			err = writeError(err)
		}
	}

	switch r := parse(st.Value); {
	case err != nil:
		return shell.Text{}, err
	case IsCopy(st):
		return shell.Text{}, errCopied(st)
	case r.ID == "":
		return schemes.NoRegister, nil
	case r.Holder == "":
		return shell.Textf("register %s, and nobody has had its vote yet", r.ID), nil
	default:
		return shell.Textf("register %s; instance %s had its vote last, under epoch %d",
			r.ID, r.Holder, cmp.Or(r.Term, r.Epoch)), nil
	}
}

// lostEpochs is a safety margin for a database that was restored from a backup and may have lost recent
// votes. The witness then skips this many epochs, so that it does not vote twice in the same epoch.
const lostEpochs = 1000

// highestVotedEpoch returns the highest epoch in which the witness may have voted. Its argument is the database's
// present State.Life. If that has changed, the database may have lost votes, so the result includes a safety margin.
func (r register) highestVotedEpoch(life string) uint64 {
	if r.Epoch > 0 && r.Life != life {
		return min(r.Epoch+lostEpochs, heartbeat.MaxEpoch)
	}
	return r.Epoch
}

// termEnded reports whether end, the announcement of a master's resignation or death, applies to the present
// holder of the witness's vote. If so, another instance may get the vote before the lease expires.
func (r register) termEnded(end heartbeat.Resignation) bool {
	return r.Holder == end.Instance.String() && cmp.Or(r.Term, r.Epoch) <= end.Epoch
}

// quietLease is the shortest lease that withLongLease sets.
const quietLease = time.Minute

// withLongLease returns a copy of r with a longer lease, so that the master can renew its vote with fewer
// writes. This saves space in databases that grow with each write.
//
// Failover is not delayed, because the other instances shorten the lease when the master fails.
func (r register) withLongLease() register {
	r.Quiet = r.DownMs
	r.DownMs = min(max(4*r.DownMs, quietLease.Milliseconds()), maxDown.Milliseconds())
	return r
}

// lease returns how long the witness's vote lasts without a renewal. After that its holder counts as dead.
func (r register) lease() time.Duration { return time.Duration(r.DownMs) * time.Millisecond }

// withShortLease undoes withLongLease: it returns a copy of r with the normal lease duration.
func (r register) withShortLease() register {
	if r.Quiet > 0 {
		r.DownMs = r.Quiet
		r.Quiet = 0
	}
	return r
}

// voters decodes the list of voters that is stored in the database. It returns an empty list if the stored
// one is invalid or missing.
func (r register) voters() (v announce.Voters) {
	_, err := binary.Decode(r.Voters, binary.BigEndian, &v)
	if err != nil || v.Epoch > heartbeat.MaxEpoch || v.Total() >= 2*int(v.Quorum) {
		return announce.Voters{}
	}
	return v
}

// borrower returns the master that commits cache records alone with the witness's vote, or zero if there is none.
func (r register) borrower() (m announce.Machine) {
	_, _ = binary.Decode(r.Sole, binary.BigEndian, &m) // fails if there is none
	return m
}

// seat returns the witness's entry in the list of voters. The entry contains a hash of the witness's id. A
// wiped database gets a new id, and therefore counts as a new voter.
func (r register) seat() announce.Seat {
	sum := sha256.Sum256([]byte(r.ID))
	mark := 1 + binary.BigEndian.Uint16(sum[:])%(announce.Vacant-1)
	return announce.Seat{Node: [4]byte(Node[:4]), Mark: mark, Votes: 1}
}
