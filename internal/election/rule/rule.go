// Package rule names the rules of the election that the simulator can switch off.
package rule

// Set is a set of protocol rules. The simulator switches each rule off in turn, to show that the protocol
// fails without it. See PROTOCOL.md §8.
type Set uint64

// The following constants are the rules of the protocol, in the order of PROTOCOL.md §8.
const (
	// Listen means that an instance that has just started listens for a master for one lease before it may become
	// master itself.
	Listen Set = 1 << iota
	// Window means that an instance that tries to become master first waits for objections.
	Window
	// Object means that if an instance tries to replace a live master, the master and its slaves object, and the
	// instance gives up.
	Object
	// Relay means that a slave's packets name the last packet that it has received from the master.
	Relay
	// Stagger means that slaves try to become master one after the other, not all at once.
	Stagger
	// BackOff means that while one instance tries to become master, the others do not.
	BackOff
	// Crossed means that of two instances that try to become master at the same time, one gives up.
	Crossed
	// Guard means that a master whose lease is over stops by its own clock, without a message from others.
	Guard
	// Lease means that a master stops before the slaves count it as dead.
	Lease
	// Stall means that a process that was stopped for a while does not take the others' silence for their death.
	Stall
	// Yield means that of two masters in contact, the one with the lower masterRank stops.
	Yield
	// Mute means that a master stops if it receives packets from another master that does not receive its own.
	Mute
	// Deaf means that a master does not give way to another one that receives no packets.
	Deaf
	// Isolation means that a master stops if all of its peers, at least two, fall silent at the same time.
	Isolation
	// Sequence means that a packet that was overtaken by a later one of the same sender is ignored.
	Sequence
	// Promise means that a voter gives its vote to only one instance at a time.
	Promise
	// Epoch means that a voter votes for a new master only if that one's epoch is greater than every epoch for which
	// the voter has voted.
	Epoch
	// Embargo means that a voter that was restarted votes for no new master for a while.
	Embargo
	// SaveFirst means that a vote or a claim is stored on disk before it is sent.
	SaveFirst
	// Confirmed means that a voter votes only for an instance that receives its packets.
	Confirmed
	// Raise means that an instance that tries to become master takes a greater epoch if a voter has already voted for
	// the same or a greater one.
	Raise
	// ReEpoch means that a master takes an epoch greater than that of every other known term.
	ReEpoch
	// StopFirst means that a master that loses its role frees its own vote only after its work has stopped.
	StopFirst
	// AckAtOnce means that a voter sends its vote at once, and does not wait for its next heartbeat.
	AckAtOnce
	// Heir means that the successor that a master has named may become master first, and the others wait.
	Heir
	// Opening means that a new master sends heartbeats before it starts to work.
	Opening
	// Obituary means that a proof that a master is dead frees the votes for it and shortens the wait for a new master.
	Obituary
	// Goodbye means that an instance that leaves the cluster informs the others.
	Goodbye
	// Clone means that of two live instances with the same name only one votes.
	Clone
	// Agreed means that all instances agree on a list of voters.
	Agreed
	// FailedClaim means that the others wait while an instance tries to become master for the first time, but not when
	// it tries again.
	FailedClaim
	// Sure means that a slave whose copy of the cache may lack acknowledged records waits before it tries to become
	// master.
	Sure
	// Behind means that a new master copies the cache records that it lacks before it starts to work.
	Behind
	// Seal means that a master that hands over resigns only when it adds no more records to the cache's log and the
	// successor has all of them.
	Seal
	// Refusal means that a refused connection to the master's host is a sign that the master may be dead.
	Refusal
	// ObjectRefused means that if an instance tries to replace the master after a refused connection, the others
	// object at once if they know that the master is alive.
	ObjectRefused
	// Unicast means that slaves send their heartbeats to each other by unicast as well as by multicast.
	Unicast
	// Alone means that an instance that knows of others, but has received no packets since its start, waits before it
	// tries to become master.
	Alone
	// Lone means that a master that was cut off when it won its claim gives way to one that was not.
	Lone
	// Shared means that of two masters whose packets reach the same slave, the one with the lower rank stops.
	Shared
	// Ask means that a slave that misses its master's heartbeats asks the others whether they receive them before it
	// tries to become master.
	Ask
	// Whole means that a slave with an incomplete copy of the cache lets those with a whole one become master first.
	Whole
	// Forced means that a master that an operator forced needs votes like any other once a majority has voted for it.
	Forced
	// First means that the first master of a new cluster needs one vote more than the quorum.
	First
	// ByMaster means that only a master changes the list of voters.
	ByMaster
	// Step means that a master changes the list of voters again only after a majority has stored the last change.
	Step
	// Stamp means that before a new master changes the list of voters, a majority stores the present list under the
	// new epoch.
	Stamp
	// Holders means that only the copies of voters count when a record is committed.
	Holders
	// Proof means that a new master starts to work only when a quorum of voters has no better log.
	Proof
	// Intact means that a voter that may have lost records cannot vouch for a new master's log.
	Intact
	// CatchUp means that a master changes the voters only if those that lack records are no quorum.
	CatchUp
	// Loan means that a new master needs the log of the master to which a voter has lent its votes.
	Loan
	// LoanFirst means that a master counts lent votes only after the voter has stored the loan.
	LoanFirst
	// OwnCopy means that a master borrows votes only when its own copy has every committed record.
	OwnCopy
	// Return means that a master returns lent votes only when the slaves have every committed record.
	Return
	// AddFirst means that a master adds a new voter before it removes the old one.
	AddFirst
	// TakeBack means that a master takes back a change of the voters that would cost its lease.
	TakeBack
	// Senior means that a voter that returns gets its seat back from the spare.
	Senior
	// PassOn means that a voter that is told to stop passes its seat to a spare first.
	PassOn
	// Separate means that of two live instances with one id and different names, one gets a new id.
	Separate
	// Restored means that a voter loses its vote if its log is shorter than a peer remembers it.
	Restored
	// Founding means that a new instance is the first master only if Config.Founding allows it.
	Founding
	// Stranger means that agreed voters ignore a cluster that was founded without them.
	Stranger
	// Idle means that a newer master that has not worked gives way to an older one that has.
	Idle
)
