package electiontest

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/dbvote"
	"github.com/interlok-ha/interlok-ha/internal/witness/register"
	"github.com/interlok-ha/interlok-ha/witness"
)

// store is what a witness rests on, with its faults.
type store struct {
	s       *sim
	at      witness.State
	life    int
	history []string
	standby *string       // where replication to it stopped; nil: it has everything
	slow    time.Duration // longest way there, and back
	hang    time.Duration // and longest time before it does anything
	gone    bool
	full    bool            // it can be read, and takes no writes
	connect time.Duration   // what a connection takes after an error
	cut     map[string]bool // who does not reach it

	writeTime   time.Duration // how long a write locks the register
	lockedUntil time.Duration // when the last of the waiting writes ends

	holds bool          // Writes that end a loan are held up.
	held  []dbvote.Call // These writes have been held up.
}

// hasLoan reports whether a value of the register names a borrower.
func hasLoan(value string) bool { return strings.Contains(value, `"sole"`) }

func newStore(s *sim) *store {
	at := witness.State{Life: "0", Server: "first"}
	st := &store{s: s, at: at, slow: 10 * time.Millisecond, cut: map[string]bool{}}
	if s.sc.Quorum == 1 { // the store alone decides: an operator has made the register
		st.at.Value = register.Register{ID: "sim", Life: at.Life, Ordered: true}.String()
	}
	return st
}

// swap does what is asked when it gets there.
func (st *store) swap(c dbvote.Call) witness.State {
	if c.New != "" && st.at.Value == c.Old {
		st.history = append(st.history, st.at.Value)
		st.at.Value = c.New
	}
	return st.at
}

// commitTime returns when a call that arrives at the given time is done. Writes wait for each other. A read does not
// wait, and neither does a test write for a value that the store does not have.
func (st *store) commitTime(c dbvote.Call, arrival time.Duration) time.Duration {
	takesLock := c.Old != c.New || (c.Writes() && c.Old == st.at.Value)
	if st.writeTime == 0 || !takesLock {
		return arrival
	}
	st.lockedUntil = max(st.lockedUntil, arrival) + st.writeTime
	return st.lockedUntil
}

// Read, Swap and Close are what register.Init needs.
func (st *store) Read(context.Context) (witness.State, error) { return st.at, nil }
func (st *store) Swap(_ context.Context, old, value string) (witness.State, error) {
	return st.swap(dbvote.Call{Old: old, New: value}), nil
}
func (st *store) Close() error { return nil }

// act is a fault of the store:
//
//	store ok          it answers everybody at once
//	store cut NODE    that one does not reach it
//	store other NODE  that one asks another store, an empty one
//	store copy NODE   that one asks another server, which has a copy of the register
//	store old NODE    that one keeps this store from its next start on, and the others get a new, empty one
//	store busy        a write takes a second, and holds up the other writes
//	store slow        in two seconds
//	store hang        or in half a minute
//	store gone        or not at all
//	store full        it can be read, and not written
//	store far         a new connection takes three seconds
//	store keeps       it keeps each value that was ever written
//	store hold        writes that end a loan are held up
//	store release     those writes arrive
//	store stall       its standby gets nothing any more
//	store failover    the standby takes over
//	store back        it is as its standby, and does not tell that it was restored
//	store restore     it is as it was a while ago
//	store empty       it is empty
//	store init [NODE] an operator orders a register, in the store that this node asks
func (st *store) act(verb string, nodes []*node) {
	lost := func(value string) {
		st.life++
		st.at.Value, st.at.Life = value, strconv.Itoa(st.life)
		st.standby = nil
	}
	switch verb {
	case "ok":
		st.slow, st.hang, st.gone, st.full, st.connect = 10*time.Millisecond, 0, false, false, 0
		st.writeTime = 0
		clear(st.cut)
	case "cut":
		st.cut[nodes[0].spec.Name] = true
	case "other":
		nodes[0].asker.store = newStore(st.s)
	case "copy":
		other := newStore(st.s)
		other.at.Value, other.at.Server = st.at.Value, "second"
		nodes[0].asker.store = other
	case "old":
		for _, n := range nodes {
			n.oldStore = st
		}
		st.s.store = newStore(st.s)
	case "busy":
		st.writeTime = time.Second
	case "slow":
		st.slow = 2 * time.Second
	case "hang":
		st.hang = 30 * time.Second
	case "full":
		st.full = true
	case "far":
		st.connect = 3 * time.Second
	case "keeps":
		st.at.Keeps = true
	case "hold":
		st.holds = true
	case "release":
		for _, c := range st.held {
			st.swap(c)
		}
		st.holds = false
		st.held = nil
	case "gone":
		st.gone = true
	case "stall":
		value := st.at.Value
		st.standby = &value
	case "failover":
		if st.standby != nil {
			lost(*st.standby)
		}
	case "back":
		st.at.Value = *st.standby
	case "restore":
		if n := len(st.history); n > 0 {
			n -= 1 + int(st.s.rng.Int64N(int64(min(n, 30))))
			lost(st.history[n])
			st.history = st.history[:n]
		}
	case "empty":
		lost("")
	case "init":
		if len(nodes) > 0 {
			st = nodes[0].asker.store
		}
		_, _ = register.Init(context.Background(), st)
	}
}

// asker asks the store for one node: one call at a time, each with a deadline.
type asker struct {
	n     *node
	v     *dbvote.Voter
	store *store
	call  int // numbers the calls
	busy  bool
	wake  int           // numbers the times to wake up
	ready time.Duration // when there is a connection
}

func newAsker(n *node, cfg *election.Config) *asker {
	voter := dbvote.NewVoter(dbvote.Config{
		Self:     cfg.Self,
		Delay:    cfg.Delay,
		Retries:  cfg.Retries,
		Quorum:   cfg.Quorum,
		Register: n.register,
		Off:      n.s.sc.StoreOff,
	})
	return &asker{n: n, store: cmp.Or(n.oldStore, n.s.store), v: voter}
}

var errDeadline = errors.New("no answer")

// sent notes a packet to everyone.
func (a *asker) sent(p *heartbeat.Packet) {
	a.v.Sent(p)
	a.next()
}

// later runs f after d, if this is still the same process.
func (a *asker) later(d time.Duration, f func()) {
	a.n.s.push(item{at: a.n.s.now + d, kind: itemCall, node: a.n.i, boot: a.n.boot, call: f})
}

func (a *asker) next() {
	if a.busy {
		return
	}
	n, s := a.n, a.n.s
	for _, p := range n.machine.View(n.local()).Peers {
		if p.Addr.IsValid() && p.Age < n.down() {
			a.v.Hears(n.local()-p.Age, p.ID, p.Name)
		}
	}
	c, at := a.v.Next(n.local())
	a.wake++
	if wake := a.wake; at > n.local() {
		a.later(n.trueTime(at)-s.now, func() {
			if a.wake == wake {
				a.next()
			}
		})
		return
	}
	a.busy = true
	a.call++
	call, st := a.call, a.store
	answer := func(at witness.State, err error) {
		if a.call == call && a.busy { // one that comes after the deadline says nothing
			a.busy = false
			if err != nil && s.now >= a.ready {
				a.ready = s.now + st.connect
			}
			p := a.v.Answered(n.local(), c, at, err)
			n.register = a.v.Register()
			if p != nil {
				n.step(election.Received{Packet: p})
			}
			if n.up && n.asker == a {
				a.next()
			}
		}
	}
	a.later(a.v.Patience(), func() { answer(witness.State{}, errDeadline) })
	if st.gone || st.cut[n.spec.Name] || s.now < a.ready || st.full && c.Writes() {
		return
	}
	if st.holds && hasLoan(c.Old) && !hasLoan(c.New) {
		st.held = append(st.held, c)
		return
	}
	arrival := s.now + s.upTo(st.slow) + s.upTo(st.hang)
	s.push(item{at: st.commitTime(c, arrival), kind: itemStore, call: func() {
		if at := st.swap(c); !st.gone {
			a.later(s.upTo(st.slow), func() { answer(at, nil) })
		}
	}})
}
