package dbvote

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/witness/register"
	"github.com/interlok-ha/interlok-ha/witness"
)

// Name is the witness's name in lists of voters.
const Name = "(witness)"

// Node is the witness's node id in lists of voters.
var Node = heartbeat.NewNodeID("", Name)

// Config contains the settings of a Voter.
type Config struct {
	Self    heartbeat.InstanceID // this instance, which asks for the witness's vote
	Delay   time.Duration
	Retries int
	Quorum  uint8
	// Register is the id of the witness's database record, as [Voter.Register] returned it before the last
	// restart. It is empty if none was saved.
	Register string
	// Off contains the safety rules that are switched off. Only the simulator sets it.
	Off Rules
}

// Voter obtains and renews the witness's vote for one instance. The witness is only a database, so the Voter
// applies the voting rules on its behalf. All times come from a clock that also runs while the machine
// sleeps.
type Voter struct {
	cfg  Config
	self string
	id   heartbeat.InstanceID // instance id of the witness in the heartbeats that Answered returns
	seq  uint64

	stored         witness.State // content of the database at its last answer
	reg            register.Register
	readAt         time.Duration // time of the database's last answer
	unchangedSince time.Duration // since when the content of the database is known to have stayed the same
	// hasVote is true if this instance has the witness's vote: it wrote itself into the database, and no other instance
	// can have replaced it since.
	hasVote      bool
	holderRenews bool // whether the instance that has the witness's vote was seen to renew it

	err         error         // error of the last request to the database
	writeErr    error         // error of the last request that had to write
	testWriteAt time.Duration // when to test next whether the database accepts writes

	holderSeenAt time.Duration // when the holder of the witness's vote last sent a heartbeat or renewed the vote
	noMasterAt   time.Duration // when the database last answered while this instance received no heartbeats of a master
	names        []string      // names of a few instances that send heartbeats to this one

	history   registerHistory
	slowUntil time.Duration // until when the database counts as slow, see slowFor

	sent  sentHeartbeat
	claim claim
	// lastVoteRequest is the last request that would write this instance into the database, and so give it the
	// witness's vote.
	lastVoteRequest Call
	askedAt         time.Duration // start of the last request for the witness's vote
	renewedAt       time.Duration // start of the last request that got or renewed the vote
	wroteAt         time.Duration // start of the last write that got or renewed the vote
	votedSeq        uint64        // number of the newest heartbeat for which the witness has voted
	nextReadAt      time.Duration // when to read the database again
}

// sentHeartbeat is a summary of this instance's latest heartbeat, with the fields that matter to the witness.
type sentHeartbeat struct {
	name        string
	seq         uint64
	asks        uint64                // epoch for which the sender requests votes; 0 = it requests none
	term        uint64                // epoch of the sender's term; 0 = it is not master
	ended       heartbeat.Resignation // the master that has resigned or died, if the sender knows of one
	heard       []string              // ids of the instances from which the sender receives heartbeats
	hearsMaster bool                  // whether one of those instances is master
	voters      announce.Voters       // the list of voters that the sender has stored
	// machine is the sender's id and mark. The database stores them while the sender commits cache records alone.
	machine  announce.Machine
	copy     heartbeat.CopyFlags  // says whether the sender borrows or returns the witness's vote
	votes    int                  // how many votes the sender has; 0 until they begin to count after its start
	votesFor heartbeat.InstanceID // the instance to which the sender has promised its votes
}

// claim records this instance's latest attempt to become master. The packets of a claim say which master has resigned
// or died, but a master's heartbeats do not. So an instance that wins before the database has answered needs this
// record to get the witness's vote at once.
type claim struct {
	epoch   uint64
	ended   heartbeat.Resignation
	after   time.Duration // the claim was last sent after this time
	life    string        // the database's State.Life at that time
	granted bool          // the witness has voted for it
}

// Call is a request to the database: either a read, or a compare-and-swap from Old to New. [Call.Writes] says
// which.
type Call struct {
	Old, New string
	isTest   bool   // whether the request changes nothing, and only tests that the database accepts writes
	packet   uint64 // number of the heartbeat for which the vote is requested; 0 = none

	began time.Duration // when a test write was due
}

// Do sends the request to the database and returns what the database contains afterwards.
func (c Call) Do(ctx context.Context, store witness.Store) (witness.State, error) {
	if c.Writes() {
		return store.Swap(ctx, c.Old, c.New)
	}
	return store.Read(ctx)
}

// Writes reports whether the request is a compare-and-swap rather than a read.
func (c Call) Writes() bool { return c.isTest || c.New != "" }

// NewVoter creates a Voter. It assumes nothing about the database before the first call of Answered.
func NewVoter(cfg Config) *Voter {
	sum := sha256.Sum256(append([]byte("witness"), cfg.Self[:]...))
	return &Voter{cfg: cfg, self: cfg.Self.String(), id: heartbeat.InstanceID(sum[:16]), writeErr: errNoAnswerYet}
}

// Sent records the latest heartbeat that this instance has sent. If the heartbeat requests votes, the Voter
// requests the witness's vote too, with its next database request.
func (v *Voter) Sent(p *heartbeat.Packet) {
	s := sentHeartbeat{
		name:   p.Name,
		seq:    p.Seq,
		asks:   p.Asks,
		ended:  p.Resigned,
		heard:  v.sent.heard[:0],
		voters: p.Voters,
	}
	s.machine = announce.Machine{Node: [4]byte(p.Node[:4]), Mark: p.Mark}
	s.copy = p.Copy.Flags

	if !p.Flags.Has(heartbeat.FlagEmbargo) {
		s.votes = int(p.Votes)
		s.votesFor = p.Promise.Instance
	}
	if p.State.Reigns() {
		s.term = p.Epoch
	}

	// A proof of death ends every term of that instance, whatever its epoch.
	if !p.Obituary.Instance.IsZero() {
		s.ended = heartbeat.Resignation{Instance: p.Obituary.Instance, Epoch: heartbeat.MaxEpoch}
	}

	// Remember a claim for as long as it, or the term that it has won, lasts.
	switch {
	case s.term == 0 && s.asks > 0:
		v.claim = claim{epoch: s.asks, ended: s.ended, after: v.readAt, life: v.stored.Life, granted: v.hasVote}
	case s.term != v.claim.epoch:
		v.claim = claim{}
	}

	for _, h := range p.Heard {
		if h.Instance != v.id.Prefix() {
			s.heard = append(s.heard, hex.EncodeToString(h.Instance[:]))
			s.hearsMaster = s.hearsMaster || (s.term == 0 && h.Instance == p.Master.Instance.Prefix())
		}
	}
	v.sent = s
}

// Hears records that a heartbeat from a peer arrived at the given time.
func (v *Voter) Hears(at time.Duration, id heartbeat.InstanceID, name string) {
	if id.String() == v.reg.Holder {
		v.holderSeenAt = max(v.holderSeenAt, at)
	}

	// A few names are enough, because they only help an operator to recognise the cluster.
	if len(v.names) < 4 && !slices.Contains(v.names, name) {
		v.names = append(v.names, name)
	}
}

// Next returns the next database request and when it is due. If it is due now, run it and pass the result to
// [Voter.Answered] before starting another request. Otherwise call Next again at the due time, or as soon as
// this instance has sent a heartbeat.
func (v *Voter) Next(now time.Duration) (c Call, at time.Duration) {
	if v.err == nil && v.readRecently(now) {
		if c, ok := v.requestVote(now); ok {
			return c, now
		}
		if v.shouldShortenLease(now) {
			return Call{Old: v.stored.Value, New: v.reg.WithShortLease().String()}, now
		}
		if now >= v.testWriteAt {
			return v.testWrite(now), now
		}
	}

	// Read sooner than usual when the vote that this instance wants becomes free, or when the holder of a long lease is
	// overdue.
	at = v.nextReadAt
	if free := v.unchangedSince + v.takeoverWait(); v.sent.asks > 0 && free > now {
		at = min(at, free)
	}
	hasLongLease := v.reg.Quiet > 0 && v.reg.Holder != v.self
	if v.err == nil && hasLongLease && v.voteCounts() {
		at = min(at, v.holderOverdueAt())
	}
	return Call{}, max(at, now)
}

// Answered processes the result of a database request. It returns a synthetic heartbeat from the witness, so
// that the election can treat the witness like a peer. It returns nil if the witness cannot vote now.
func (v *Voter) Answered(now time.Duration, c Call, st witness.State, err error) *heartbeat.Packet {
	changesValue := c.New != "" && c.Old != c.New
	if err == nil && changesValue && st.Value == c.Old {
		err = errors.New("the database reported that a new value was written, but still contains the old one")
	}

	// The simulator can switch this rule off. An error then counts as a successful write, which it shows to be unsafe.
	if err != nil && c.New != "" && !v.ruleOn(RuleUnknown) {
		st = witness.State{Value: c.New, Life: v.stored.Life}
		err = nil
	}

	v.measureTestWrite(now, c)

	// After a failed write, test again at once whether the database accepts writes.
	if c.Writes() {
		v.writeErr = err
		v.testWriteAt = now + max(testWriteInterval, v.down())
		if err != nil {
			err = register.WriteError(err)
			v.writeErr = err
			v.testWriteAt = now
		}
	}

	v.err = err
	if err != nil {
		v.nextReadAt = now + v.cfg.Delay/4
		return nil
	}

	v.nextReadAt = now + v.cfg.Delay/2

	// The request has got the vote if the database now has the value that it wrote, or still has the same one after a
	// read. The lease counts from the start of the request.
	got := c.packet > 0 && st.Value == cmp.Or(c.New, v.stored.Value)
	if got && (c.New != "" || v.hasVote) {
		v.renewedAt = v.askedAt
	}
	if got && c.New != "" {
		v.wroteAt = v.askedAt
	}

	v.update(now, st)
	v.history.note(register.Parse(st.Value), v.self, &v.sent)
	v.claim.granted = v.claim.granted || v.hasVote
	if c.packet > 0 && !got {
		v.lastVoteRequest.packet = 0 // another instance wrote first, so this one requests the vote again
	}
	if got && v.hasVote {
		v.votedSeq = c.packet
	}

	if v.listed() {
		v.cfg.Register = v.reg.ID
	}
	if (!v.voteCounts() && !v.hasVote) || v.writeErr != nil {
		return nil
	}
	return v.packet()
}

// Register returns the id of the witness's database record (its "register"), as last seen in the list of
// voters. The caller persists the id, and passes it as Config.Register after a restart.
func (v *Voter) Register() string { return v.cfg.Register }

// update stores the new content of the database, and decides whether this instance has the witness's
// vote.
func (v *Voter) update(now time.Duration, st witness.State) {
	r := register.Of(st)
	if !v.ruleOn(RuleIdentity) {
		r = register.Parse(st.Value)
	}

	// This answer continues the previous one (linked) only if that was recent, and the database cannot have lost writes
	// since.
	same := st.Life == v.stored.Life || !v.ruleOn(RuleLife)
	linked := v.readRecently(now) && same
	// While the lease of the last vote runs, no other instance can have the vote.
	leased := v.renewedAt > 0 && now-v.renewedAt < v.down()*4/5 && same

	if !linked || st.Value != v.stored.Value {
		v.unchangedSince = now
	}
	if !v.sent.hearsMaster {
		v.noMasterAt = now
	}
	if r.Packet > v.reg.Packet {
		v.holderSeenAt = now
	}

	sameHolder := r.ID == v.reg.ID && r.Holder == v.reg.Holder
	seenToRenew := v.holderRenews || r.Packet > v.reg.Packet
	v.holderRenews = linked && sameHolder && seenToRenew

	// It is not enough that the register names this instance. A database that was restored from a backup may name it
	// again while another instance has the vote (PROTOCOL.md §6.8, "own").
	justWritten := st.Value == v.lastVoteRequest.New && v.stored.Value == v.lastVoteRequest.Old
	unbroken := linked && (v.hasVote || justWritten)
	notReplaced := leased || unbroken || !v.ruleOn(RuleOwn)
	v.hasVote = r.Holder == v.self && notReplaced

	v.stored = st
	v.reg = r
	v.readAt = now
}

// readRecently reports whether the database has answered recently. Only then do two equal reads show that the
// value stayed the same: during a long gap it could have changed and changed back.
func (v *Voter) readRecently(now time.Duration) bool {
	return v.readAt > 0 && (now-v.readAt <= max(2*v.cfg.Delay, v.cfg.Delay+v.Patience()) || !v.ruleOn(RuleGap))
}

// Patience returns the timeout for a database request: half the lease, but at least one heartbeat interval.
// The timeout is generous so that a slow database can still renew the witness's vote.
func (v *Voter) Patience() time.Duration { return max(v.cfg.Delay, v.down()/2) }

// down returns how long an instance may be silent before it counts as dead.
func (v *Voter) down() time.Duration { return v.cfg.Delay * time.Duration(v.cfg.Retries) }
