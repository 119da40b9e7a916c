package admin

import (
	"cmp"
	"encoding/json"
	"time"
)

// Schema is the version of the JSON of Status. It changes only if a field gets another meaning.
const Schema = 1

// The roles of an instance.
const (
	RoleMaster = "master"
	RoleSlave  = "slave"
)

// The states of an instance, which are more detailed than the roles.
const (
	StateListening   = "listening"
	StateSlave       = "slave"
	StateClaiming    = "claiming"
	StateMaster      = "master"
	StateDraining    = "draining"
	StateDrained     = "drained"
	StateMaintenance = "maintenance"
	StateFault       = "fault"
)

// Status describes one instance, and the cluster as this instance sees it.
type Status struct {
	Schema   int      `json:"schema"`
	Cluster  string   `json:"cluster"`
	Instance Instance `json:"instance"`
	// Redacted is true if the caller is neither the instance's user nor root, and has no token. The texts of findings
	// are then their codes, other free texts are withheld, and the command is only the name of its program.
	Redacted bool `json:"redacted,omitempty"`
	// ReadOnly says that the caller has sent the token that only reads.
	ReadOnly bool `json:"readOnly,omitempty"`
	// Service says whether the service works.
	Service *Service `json:"service,omitempty"`
	// Master is nil if no master is known.
	Master *Master `json:"master"`
	// Peers are the other instances whose heartbeats arrived recently, in no particular order.
	Peers []Peer `json:"peers"`
	// Votes is nil if the election works without a quorum.
	Votes *Votes `json:"votes,omitempty"`
	// Missing contains the names of instances that stopped without announcing it. An instance appears here
	// when it is no longer in Peers.
	Missing []string `json:"missing,omitempty"`
	// Cache is nil if the instance has no cache.
	Cache    *Cache   `json:"cache"`
	Settings Settings `json:"settings"`
	// Comparison says whether the instances have the same settings.
	Comparison *Agreement `json:"comparison,omitempty"`

	// PromotionOrder lists the slaves in the order in which they would be promoted. It is set only in
	// protocol version 3.3.
	PromotionOrder []Place `json:"promotionOrder,omitempty"`
	// Workload is nil if the instance runs no command.
	Workload *Workload `json:"workload,omitempty"`
	// Packets counts the heartbeat packets since the instance started.
	Packets *Packets `json:"packets,omitempty"`
	// Problems lists everything that is wrong now.
	Problems []Finding `json:"problems,omitzero"`
	// Causes is set only during an outage. It has the indices of the Problems that explain the outage. A cause is
	// listed before its consequences. The CLI and the dashboard show those problems first.
	Causes []int `json:"causes,omitempty"`
	// Advice lists settings that work but could be better.
	Advice []Finding `json:"advice,omitempty"`
	// WarningsUnknown is set on a slave that lacks the master's problems and advice about messages. It says why.
	WarningsUnknown string `json:"warningsUnknown,omitempty"`
	// Alarms contains the text of each problem in Problems, plus a warning if heartbeats are not
	// authenticated.
	Alarms []string `json:"alarms,omitempty"`

	// The following fields are set only in the answer to an acknowledgement. Cleared has the codes of the problems and
	// the advice that it has ended. ClearedCount counts the messages whose reports it has cleared, and ClearedMessages
	// has the keys of up to 1,000 of them.
	Cleared         []string `json:"cleared,omitempty"`
	ClearedCount    int      `json:"clearedCount,omitempty"`
	ClearedMessages []string `json:"clearedMessages,omitempty"`
	// ClearedBy names the master that has acknowledged the messages, if a slave has forwarded the request.
	ClearedBy string `json:"clearedBy,omitempty"`
}

// Instance is the instance that sends the status.
type Instance struct {
	Name string `json:"name"`
	// ID is 32 random hexadecimal digits, new with each start.
	ID    string `json:"id"`
	Role  string `json:"role"`
	State string `json:"state"`
	// Position is the instance's rank in the order of succession: the slave at position 1 is promoted next.
	// It is 0 for the master, and for an instance that is currently not in line.
	Position int    `json:"position"`
	Epoch    uint64 `json:"epoch"`
	// Since is when the current role began.
	Since Time `json:"since"`

	PID     int    `json:"pid,omitempty"`
	Version string `json:"version,omitempty"`
	// Candidate is false if this instance is configured never to become master. Barred is the reason why it
	// may not become master now, or empty if it may.
	Candidate *bool  `json:"candidate,omitempty"`
	Barred    string `json:"barred,omitempty"`
	// Unready lists the problems that would prevent or delay running the service on this instance, most
	// important first. It is set on masters as well as slaves.
	Unready List[Finding] `json:"unready,omitempty"`
	// StartFailed is true on a slave on which the service has failed to start, as the advice start-failed reports.
	StartFailed bool `json:"startFailed,omitempty"`
	// Starting is true on a master whose service is not running, or has not yet passed a health check.
	Starting bool `json:"starting,omitempty"`
	// MaintenanceUntil is when the maintenance ends. It is set only during maintenance, when no
	// instance may become master.
	MaintenanceUntil *Time `json:"maintenanceUntil,omitempty"`
}

// Master describes the current master, which may be this instance.
type Master struct {
	Name  string `json:"name"`
	ID    string `json:"id"`
	Epoch uint64 `json:"epoch"`
	// LastContactMs is the time since the master's last heartbeat. It is 0 if this instance is the
	// master.
	LastContactMs int64  `json:"lastContactMs"`
	Address       string `json:"address,omitempty"`
}

// Peer describes another instance.
type Peer struct {
	Name          string `json:"name"`
	ID            string `json:"id"`
	Role          string `json:"role"`
	Position      int    `json:"position"`
	Epoch         uint64 `json:"epoch"`
	LastContactMs int64  `json:"lastContactMs"`
	// Address is the host:port from which the peer's packets come.
	Address string `json:"address"`
	// CacheSeq is the number of the last record of the cache's log that the peer has.
	CacheSeq uint64 `json:"cacheSeq"`

	// State is the state from the peer's heartbeats, or "silent" if none have come recently.
	State string `json:"state,omitempty"`
	// Candidate is false if the peer is configured never to become master. Barred is the reason why the peer
	// may not become master now, if its heartbeats give one.
	Candidate *bool  `json:"candidate,omitempty"`
	Barred    string `json:"barred,omitempty"`
	// Unready lists the reasons why the peer could not run the service as master, or could not start it at
	// once.
	Unready List[Finding] `json:"unready,omitempty"`
	// StartFailed is true for a slave on which the service has failed to start, as the advice start-failed reports.
	StartFailed bool `json:"startFailed,omitempty"`
	// Version is the peer's version, and URL the address of its API and dashboard. They are empty if
	// the peer does not announce them.
	Version string `json:"version,omitempty"`
	URL     string `json:"url,omitempty"`
}

// Votes describes the quorum: how many votes a master needs, and how many are reachable from this instance.
// The counts include the votes of this instance and of the witness.
type Votes struct {
	Needed  int `json:"needed"`
	Heard   int `json:"heard"`
	Missing int `json:"missing"`
	// Agreed is true once the set of voters is fixed, either by agreement among the instances or by the
	// setting failover.voters. Until then, each instance uses the voters that it has discovered itself.
	Agreed bool         `json:"agreed"`
	Voters List[Voter]  `json:"voters"`
	Spares List[string] `json:"spares,omitempty"` // instances without a vote, which can replace a lost voter
}

// Voter is an instance that votes in elections. Its Name is empty until its first heartbeat arrives, and
// again after `interlok-ha forget`.
type Voter struct {
	Name  string `json:"name"`
	Votes int    `json:"votes"`
	Heard bool   `json:"heard"`
}

// Place is a slave's place in the order of promotion.
type Place struct {
	Position int    `json:"position"`
	Name     string `json:"name"`
	ID       string `json:"id"`
}

// Cache describes the default cache, FAILOVER_CACHE.
type Cache struct {
	Name     string `json:"name"`
	Entries  int    `json:"entries"`
	InFlight int    `json:"inFlight"`
	Seq      uint64 `json:"seq"`
	// InSync contains the names of the slaves whose copy is complete. A slave lists at most itself.
	InSync []string `json:"inSync"`
	// Copy describes the progress of replication to this slave. It is nil on the master.
	Copy *CacheCopy `json:"copy,omitempty"`
	// CopyingPercent is roughly how much of the copy has been transferred. It is set only while the
	// copy is not complete.
	CopyingPercent *int `json:"copyingPercent,omitempty"`
	// Lost is set if this master may be missing entries that the previous master had. It explains why.
	Lost string `json:"lost,omitempty"`
	// Commit says where voters with a quorum have a synchronous put or a fence before it is acknowledged: "memory"
	// or "disk". It is empty without a quorum.
	Commit string `json:"commit,omitempty"`
	// CommitWhy says why Commit is not what failover.cache.commit asks for, if it is not.
	CommitWhy string `json:"commitWhy,omitempty"`
}

// Settings contains the settings that should be the same on all instances of a cluster.
type Settings struct {
	// Design is the version of the protocol between the instances, "3.0.6" or "3.3".
	Design string `json:"design"`
	// DelayMs is the heartbeat interval. An instance is considered dead after Retries missed heartbeats or,
	// in protocol version 3.3, after TimeoutMs of silence.
	DelayMs       int64 `json:"delayMs"`
	Retries       int   `json:"retries"`
	TimeoutMs     int64 `json:"timeoutMs,omitempty"`
	Quorum        int   `json:"quorum"`
	Authenticated bool  `json:"authenticated"`
}

// Workload describes the command that runs only on the master.
type Workload struct {
	Command []string `json:"command"`
	// State is "stopped", "running", "stopping", or "waiting" for a restart. It can also be
	// "starting", and in warm standby "standby".
	State    string `json:"state"`
	PID      int    `json:"pid,omitempty"`
	Restarts int    `json:"restarts"`
	// LastExit describes how and when the command last ended on this instance.
	LastExit *Exit `json:"lastExit,omitempty"`
	// Declared is what the running command has last said about its state, if anything.
	Declared *Declaration `json:"declared,omitempty"`
}

// Exit describes the end of a run of the command.
type Exit struct {
	Time   Time   `json:"time"`
	Result string `json:"result"`
}

// Packets counts the heartbeats that the instance has sent, received and rejected since its start.
type Packets struct {
	Sent     uint64 `json:"sent"`
	Received uint64 `json:"received"`
	// Dropped is the number of rejected packets, by cause.
	Dropped map[string]uint64 `json:"dropped"`
}

// Time is a time that is written to JSON in the format of RFC 3339, in UTC with milliseconds.
type Time struct{ time.Time }

const timeLayout = "2006-01-02T15:04:05.000Z07:00"

// String returns the time in the same format as in JSON.
func (t Time) String() string { return t.UTC().Format(timeLayout) }

// MarshalJSON returns the time in UTC with exactly three decimals.
func (t Time) MarshalJSON() ([]byte, error) {
	const quoted = `"` + timeLayout + `"`
	return t.UTC().AppendFormat(make([]byte, 0, len(quoted)), quoted), nil
}

// List is a list of T, stored as JSON text. A slice would make the structs that contain it incomparable, and
// break existing programs that use == on them.
type List[T any] string

// ListOf returns a List with the given items.
func ListOf[T any](items []T) List[T] {
	if len(items) == 0 {
		return ""
	}
	text, _ := json.Marshal(items) // all types of items in this package can be encoded
	return List[T](text)
}

// Items returns the items of the list.
func (l List[T]) Items() (items []T) {
	_ = json.Unmarshal([]byte(l), &items) // the text comes from ListOf or UnmarshalJSON; for an empty text there are no items
	return items
}

// MarshalJSON returns the list as JSON.
func (l List[T]) MarshalJSON() ([]byte, error) { return []byte(cmp.Or(l, "[]")), nil }

// UnmarshalJSON implements [json.Unmarshaler].
func (l *List[T]) UnmarshalJSON(text []byte) error {
	var items []T
	err := json.Unmarshal(text, &items)
	*l = ListOf(items)
	return err
}

// UnreadyJob is a code in Instance.Unready. It says that the master's service keeps working until the job of a timer
// has ended.
const UnreadyJob = "job"

// UnreadyLacking is a code in Instance.Unready. It says that a candidate lacks a part of the service that the other
// candidates have.
const UnreadyLacking = "lacking"
