package dbvote

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/witness/register"
	"github.com/interlok-ha/interlok-ha/witness"
)

// machine is one instance, its clock, and the store that it asks.
type machine struct {
	t   *testing.T
	v   *Voter
	id  heartbeat.InstanceID
	at  *witness.State
	now time.Duration
	seq uint64

	voters announce.Voters     // as it has them stored
	word   heartbeat.CopyFlags // what its packets say about a loan
}

func newMachine(t *testing.T, name byte, at *witness.State, registerID string) *machine {
	id := heartbeat.InstanceID{name}
	voter := NewVoter(Config{Self: id, Delay: time.Second, Retries: 5, Quorum: 2, Register: registerID})
	return &machine{t: t, id: id, at: at, now: time.Hour, v: voter}
}

// sends lets a packet leave that asks votes for an epoch, as a master or not.
func (m *machine) sends(epoch uint64, master bool, hears ...heartbeat.InstanceID) {
	m.seq++
	p := &heartbeat.Packet{Seq: m.seq, State: heartbeat.StateClaiming, Epoch: epoch, Asks: epoch, Voters: m.voters}
	p.Node = heartbeat.NodeID{m.id[0]}
	p.Mark = m.self().Mark
	p.Copy.Flags = m.word
	switch {
	case master:
		p.State = heartbeat.StateMaster
	case epoch == 0:
		p.State = heartbeat.StateSlave
	}
	for _, id := range hears {
		p.Heard = append(p.Heard, heartbeat.Heard{Instance: id.Prefix(), Seq: 1})
	}
	m.v.Sent(p)
}

// call is the next one; it must be due.
func (m *machine) call() Call {
	m.t.Helper()
	c, at := m.v.Next(m.now)
	if at > m.now {
		m.t.Fatalf("nothing to ask for %v", at-m.now)
	}
	return c
}

// asks has all calls done that are due, and returns what was said last.
func (m *machine) asks() (said *heartbeat.Packet) {
	for {
		c, at := m.v.Next(m.now)
		if at > m.now {
			return said
		}
		said = m.v.Answered(m.now, c, m.does(c), nil)
	}
}

func (m *machine) does(c Call) witness.State {
	if c.New != "" && m.at.Value == c.Old {
		m.at.Value = c.New
	}
	return *m.at
}

// voted is the packet that the witness votes for; 0 = none.
func (m *machine) voted(said *heartbeat.Packet) uint64 {
	if said == nil || said.Promise.Instance != m.id {
		return 0
	}
	return said.Promise.Seq
}

// passes lets time go by in which the store is read.
func (m *machine) passes(d time.Duration) {
	for end := m.now + d; m.now < end; m.now += 100 * time.Millisecond {
		m.asks()
	}
}

// TestIntroduced: a master that hears another makes a register. It has a vote once it is one of the
// voters, for those that look at the same store.
func TestIntroduced(t *testing.T) {
	at := &witness.State{}
	a, b := newMachine(t, 'a', at, ""), newMachine(t, 'b', at, "")
	a.sends(1, true)
	if said := a.asks(); said != nil || at.Value != "" {
		t.Fatalf("alone it made %q", at.Value)
	}
	a.sends(1, true, b.id)
	a.asks() // makes it
	a.now += time.Second
	a.sends(1, true, b.id)
	said := a.asks()
	if said == nil || !said.Flags.Has(heartbeat.FlagEmbargo) || a.v.Err() == nil {
		t.Fatalf("a new register says %+v, want that it does not vote yet", said)
	}
	a.voters = announce.Voters{Epoch: 1, Quorum: 2}
	a.voters.Add(announce.Seat{Node: [4]byte(said.Node[:4]), Mark: said.Mark, Votes: said.Wish})
	a.sends(1, true, b.id)
	if said = a.asks(); said.Flags.Has(heartbeat.FlagEmbargo) || a.voted(said) != a.seq || said.Voters != a.voters || a.v.Err() != nil {
		t.Errorf("says %+v, want a vote, and the voters", said)
	}
	b.voters = a.voters
	b.sends(0, false, a.id)
	if b.passes(6 * time.Second); b.v.Register() == "" || b.v.Register() != a.v.Register() {
		t.Errorf("a knows register %q, b %q", a.v.Register(), b.v.Register())
	}
	*at = witness.State{Value: `{"id":"other"}`}
	b.sends(2, false)
	if b.passes(10 * time.Second); register.Parse(at.Value).Holder != "" {
		t.Error("it asks a register that is no voter")
	}
}

// TestEmptyStore: an instance that is pointed at an empty store still knows its
// register afterwards.
func TestEmptyStore(t *testing.T) {
	at := &witness.State{}
	a := newMachine(t, 'a', at, "x")
	a.sends(0, false)
	if a.passes(time.Second); a.v.Register() != "x" {
		t.Errorf("it knows register %q, want x", a.v.Register())
	}
}

// TestAnswersItsPacket: a vote counts from when the packet left that the store
// was asked with, whatever was sent since.
func TestAnswersItsPacket(t *testing.T) {
	at := &witness.State{Value: newRegister("x", witness.State{})}
	a := newMachine(t, 'a', at, "")
	a.passes(6 * time.Second)
	a.sends(1, false)
	c := a.call()
	a.sends(1, false)
	if got := a.voted(a.v.Answered(a.now, c, a.does(c), nil)); got != 1 {
		t.Errorf("it votes for packet %d, want 1", got)
	}
	if got := a.voted(a.asks()); got != 2 {
		t.Errorf("then for %d, want 2", got)
	}
}

// TestLateSwap: a swap that is done after its deadline gives no vote, and the
// next one goes on from it.
func TestLateSwap(t *testing.T) {
	at := &witness.State{Value: newRegister("x", witness.State{})}
	a := newMachine(t, 'a', at, "")
	a.passes(6 * time.Second)
	a.sends(1, false)
	c := a.call()
	if said := a.v.Answered(a.now, c, witness.State{}, errors.New("deadline")); said != nil {
		t.Errorf("it said %+v", said)
	}
	a.does(c)
	a.now += time.Second
	if got := a.voted(a.asks()); got != 0 {
		t.Errorf("it votes for packet %d", got)
	}
	a.sends(1, false)
	if got := a.voted(a.asks()); got != 2 {
		t.Errorf("it votes for packet %d, want 2", got)
	}
}

// TestNewRegister: who may hold the vote keeps it for its time, also when the
// register is made anew.
func TestNewRegister(t *testing.T) {
	at := &witness.State{Value: newRegister("x", witness.State{})}
	a, b := newMachine(t, 'a', at, ""), newMachine(t, 'b', at, "")
	a.passes(6 * time.Second)
	a.sends(7, false)
	a.asks()
	b.passes(2 * time.Second)
	at.Value = newRegister("y", *at)
	b.sends(8, false)
	if b.passes(5 * time.Second); register.Parse(at.Value).Holder != "" {
		t.Fatalf("b has the vote after %v", b.now-time.Hour)
	}
	if b.passes(time.Second); register.Parse(at.Value).Holder != b.id.String() || register.Parse(at.Value).Epoch != 8 {
		t.Errorf("b does not get the vote: %v", at.Value)
	}
}

// TestBrokenStore: one that does not do what it says is an error, not a loop.
func TestBrokenStore(t *testing.T) {
	at := &witness.State{Value: newRegister("x", witness.State{})}
	a := newMachine(t, 'a', at, "")
	a.passes(6 * time.Second)
	a.sends(1, false)
	if said := a.v.Answered(a.now, a.call(), *at, nil); said != nil || a.v.Err() == nil {
		t.Errorf("said %v, error %v", said, a.v.Err())
	}
	if _, next := a.v.Next(a.now); next <= a.now {
		t.Error("it asks again at once")
	}
}

// fixed is a store that holds one value.
type fixed witness.State

func (f fixed) Read(context.Context) (witness.State, error) { return witness.State(f), nil }
func (f fixed) Swap(context.Context, string, string) (witness.State, error) {
	return witness.State(f), nil
}
func (fixed) Close() error { return nil }

// The epoch that people are told is the master's; the greatest granted one may be
// 1000 more after a restart of the store.
func TestLook(t *testing.T) {
	holder := heartbeat.InstanceID{1}.String()
	stored := register.Register{ID: "x", Holder: holder, Term: 4, Epoch: 1003}
	text, err := register.Look(t.Context(), fixed{Value: stored.String()})
	got := shell.Target{}.Sprint(text)
	if want := "register x; instance " + holder + " had its vote last, under epoch 4"; err != nil || got != want {
		t.Errorf("%q, %v, want %q", got, err, want)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(newRegister("x", witness.State{Value: `{"id":"y","epoch":7}`, Life: "1"}))
	f.Add(`{"id":"x","holder":"00","epoch":9223372036854775808}`)
	f.Add(`{"id":"x","holder":"0123456789abcdef0123456789abcdef","packet":3,"reign":1,"epoch":1,"down_ms":5000,"seen":["",""]}`)
	f.Fuzz(func(t *testing.T, value string) {
		m := newMachine(t, 'a', &witness.State{Value: value}, "x")
		m.sends(3, false, heartbeat.InstanceID{'b'})
		m.passes(time.Second)
		if r := register.Parse(value); r.Epoch > heartbeat.MaxEpoch || r.Holder != "" && len(r.Holder) != 32 {
			t.Errorf("%q is taken as %+v", value, r)
		}
	})
}

// keeping is a register that a has been the master of, in a store that keeps each value.
func keeping(t *testing.T) (at *witness.State, a, b *machine) {
	at = &witness.State{Value: newRegister("x", witness.State{}), Keeps: true}
	a, b = newMachine(t, 'a', at, ""), newMachine(t, 'b', at, "")
	a.passes(6 * time.Second)
	for range 3 {
		a.sends(1, true, b.id)
		a.passes(time.Second)
	}
	if register.Parse(at.Value).Quiet == 0 {
		t.Fatalf("the register is not quiet: %s", at.Value)
	}
	return at, a, b
}

// hears is a packet of another instance that arrives now.
func (m *machine) hears(o *machine) {
	m.v.Hears(m.now, o.id, "")
}

// TestQuiet: where a store keeps each value the master writes few while it is heard,
// and its vote answers each packet. After its death the other has the vote one lease
// after the heartbeat that it missed.
func TestQuiet(t *testing.T) {
	at, a, b := keeping(t)
	was, writes := at.Value, 0
	for range 100 {
		a.sends(1, true, b.id)
		if got := a.voted(a.asks()); got != a.seq {
			t.Fatalf("it votes for packet %d, want %d", got, a.seq)
		}
		b.hears(a)
		b.sends(0, false, a.id)
		a.passes(time.Second)
		b.passes(time.Second)
		if at.Value != was {
			was = at.Value
			writes++
		}
	}
	if writes > 4 {
		t.Errorf("it wrote %d times in 100 s", writes)
	}
	b.sends(2, false)
	b.passes(5 * time.Second) // a second has passed already
	if r := register.Parse(at.Value); r.Holder != a.id.String() || r.Quiet != 0 {
		t.Errorf("6 s after the last heartbeat: %s", at.Value)
	}
	b.passes(time.Second)
	if got := register.Parse(at.Value).Holder; got != b.id.String() {
		t.Errorf("7 s after it %s has the vote", got)
	}
}

// TestWoken: a master that lives answers who does not hear it.
func TestWoken(t *testing.T) {
	at, a, b := keeping(t)
	b.now = a.now
	for range 20 {
		b.sends(2, false)
		b.passes(time.Second)
		a.sends(1, true)
		if got := a.voted(a.asks()); got != a.seq {
			t.Fatalf("it votes for packet %d, want %d", got, a.seq)
		}
		a.passes(time.Second)
	}
	if got := register.Parse(at.Value).Holder; got != a.id.String() {
		t.Errorf("%s has the vote", got)
	}
}

// TestRefusedWake: a store that refuses at once to have a quiet register renewed is not
// asked without a pause.
func TestRefusedWake(t *testing.T) {
	at, a, b := keeping(t)
	b.now = a.now + 10*time.Second
	calls := 0
	for end := b.now + 10*time.Second; b.now < end && calls < 1000; {
		c, due := b.v.Next(b.now)
		if due > b.now {
			b.now = due
			continue
		}
		err := error(nil)
		if c.Writes() {
			err = errors.New("no space left")
		}
		b.v.Answered(b.now, c, *at, err)
		calls++
	}
	if calls > 100 {
		t.Errorf("%d calls in %v", calls, 10*time.Second)
	}
}

// A master that renews by reading writes the register again before its long lease ends.
func TestLongLeaseIsRenewedInTime(t *testing.T) {
	at, a, b := keeping(t)
	lease, was, same := time.Duration(register.Parse(at.Value).DownMs)*time.Millisecond, at.Value, time.Duration(0)
	if lease > time.Minute {
		t.Fatalf("a quiet register has a lease of %v", lease)
	}
	for range 100 {
		if a.sends(1, true, b.id); a.voted(a.asks()) != a.seq {
			t.Fatal("no vote")
		}
		a.passes(time.Second)
		if same += time.Second; at.Value != was {
			was, same = at.Value, 0
		}
		if same+a.v.down() > lease {
			t.Fatalf("the register is the same for %v, and the master still has the vote", same)
		}
	}
}

// TestReadOnly: a store that is read and not written has no vote until it is.
func TestReadOnly(t *testing.T) {
	at := &witness.State{Value: newRegister("x", witness.State{})}
	a := newMachine(t, 'a', at, "")
	a.sends(0, false)
	if a.asks() == nil || a.v.Err() != nil {
		t.Fatalf("no vote: %v", a.v.Err())
	}
	broken := errors.New("no space left")
	for end := a.now + 20*time.Second; a.now < end; a.now += 100 * time.Millisecond {
		c, due := a.v.Next(a.now)
		if due > a.now {
			continue
		}
		err := error(nil)
		if c.Writes() {
			err = broken
		}
		said := a.v.Answered(a.now, c, *at, err)
		if a.now > end-14*time.Second && (said != nil || !errors.Is(a.v.Err(), broken)) {
			t.Fatalf("it said %v, error %v", said, a.v.Err())
		}
	}
	if a.passes(time.Second); a.v.Err() != nil {
		t.Errorf("when it can be written again: %v", a.v.Err())
	}
}

// TestWhichTestWrite shows when a slave's test write locks the register, which holds up the master's renewals.
func TestWhichTestWrite(t *testing.T) {
	master := heartbeat.InstanceID{'m'}
	voter := heartbeat.Packet{Votes: 1, Promise: heartbeat.Sighting{Instance: master}}
	voter.Heard = []heartbeat.Heard{{Instance: master.Prefix()}}

	for name, tt := range map[string]struct {
		change func(*machine, *heartbeat.Packet)
		locks  bool
	}{
		"it votes for the master":  {func(*machine, *heartbeat.Packet) {}, true},
		"it has just started":      {func(_ *machine, p *heartbeat.Packet) { p.Flags = heartbeat.FlagEmbargo }, false},
		"it votes for nobody":      {func(_ *machine, p *heartbeat.Packet) { p.Promise = heartbeat.Sighting{} }, false},
		"two machines are too few": {func(m *machine, _ *heartbeat.Packet) { m.v.cfg.Quorum = 3 }, false},
		"the database decides alone": {func(m *machine, p *heartbeat.Packet) {
			m.v.cfg.Quorum = 1
			p.Votes = 0
		}, false},
		"the master has long stopped": {func(m *machine, p *heartbeat.Packet) {
			m.passes(11 * time.Second)
			p.Votes = 0
		}, true},
		"its last write was slow": {func(m *machine, _ *heartbeat.Packet) {
			m.v.Answered(m.now+time.Second, m.v.testWrite(m.now), *m.at, nil)
		}, false},
		"its last write has failed": {func(m *machine, p *heartbeat.Packet) {
			m.v.Answered(m.now, Call{isTest: true}, witness.State{}, errors.New("no space left"))
			p.Votes = 0
		}, true},
	} {
		at := &witness.State{Value: register.Register{ID: "x", Ordered: true, Holder: master.String()}.String()}
		slave, sent := newMachine(t, 's', at, ""), voter
		slave.asks()
		tt.change(slave, &sent)
		slave.v.Sent(&sent)

		if locks := slave.v.testWrite(slave.now).Old == at.Value; locks != tt.locks {
			t.Errorf("%s: the test write locks the register = %v, want %v", name, locks, tt.locks)
		}
	}
}

// TestOtherCluster: a register that others renew, whom nobody here hears, stays theirs.
func TestOtherCluster(t *testing.T) {
	at := &witness.State{Value: newRegister("x", witness.State{})}
	a := newMachine(t, 'a', at, "")
	a.v.Hears(a.now, heartbeat.InstanceID{'b'}, "orders-2")
	a.passes(6 * time.Second)
	at.Value = register.Register{ID: "x", Holder: a.id.String()}.String() // as a master made it
	a = newMachine(t, 'a', at, "x")
	a.v.Hears(a.now, heartbeat.InstanceID{'b'}, "orders-2")
	c := newMachine(t, 'c', at, "")
	for range 60 {
		a.sends(1, true)
		a.passes(time.Second)
		c.sends(1, true, heartbeat.InstanceID{'d'})
		c.passes(time.Second)
	}
	if got := register.Parse(at.Value); got.ID != "x" || got.Holder != a.id.String() {
		t.Errorf("the register is %s", at.Value)
	}
	if err := c.v.Err(); err == nil || !strings.Contains(err.Error(), "another cluster of this name") || !strings.Contains(err.Error(), "orders-2") {
		t.Errorf("got %v", err)
	}
}

// listing returns a list of voters that contains the present register.
func listing(at *witness.State, epoch uint64) announce.Voters {
	v := announce.Voters{Epoch: epoch, Quorum: 2}
	v.Add(seatOf(register.Parse(at.Value)))
	return v
}

// reigns lets a master that hears another instance send heartbeats for some seconds. It lists the register as soon as
// it has written it.
func (m *machine) reigns(epoch uint64, seconds int) {
	for range seconds {
		m.sends(epoch, true, heartbeat.InstanceID{'z'})
		m.passes(time.Second)
		if m.v.hasVote {
			m.voters = listing(m.at, epoch)
		}
	}
}

// TestOtherClusterReturns: a cluster whose register another one has taken meanwhile gets neither a vote, nor a
// master, nor a list of voters from it.
func TestOtherClusterReturns(t *testing.T) {
	at := &witness.State{}
	a, c := newMachine(t, 'a', at, ""), newMachine(t, 'c', at, "")
	a.reigns(1, 5)
	c.reigns(7, 30)
	if c.v.Err() != nil {
		t.Fatalf("the abandoned register is not taken: %v", c.v.Err())
	}
	b := newMachine(t, 'b', at, a.v.Register())
	b.voters = a.voters
	for range 3 {
		c.reigns(7, 1)
		b.sends(0, false)
		if said := b.asks(); said != nil {
			t.Fatalf("the register tells of the master %v and the voters %v", said.Master, said.Voters)
		}
		b.now += time.Second
	}
	if err := b.v.Err(); err == nil || !strings.Contains(err.Error(), "another cluster of this name") {
		t.Errorf("got %v", err)
	}
}

// TestOtherClusterStaysQuiet: an instance of another cluster does not make the master write with each heartbeat.
func TestOtherClusterStaysQuiet(t *testing.T) {
	at := &witness.State{Keeps: true}
	a, c := newMachine(t, 'a', at, ""), newMachine(t, 'c', at, "")
	a.reigns(1, 5)
	was := at.Value
	for range 10 {
		a.reigns(1, 1)
		c.reigns(7, 1)
	}
	if at.Value != was || register.Parse(was).Quiet == 0 {
		t.Errorf("the register is %s after %s", at.Value, was)
	}
}

// newRegister returns a register with the id, as an operator has ordered it. It keeps the epoch and the lease of a vote
// in the database's previous state, because that vote may still be valid.
func newRegister(id string, old witness.State) string {
	was := register.Parse(old.Value).WithShortLease()
	return register.Register{
		ID:      id,
		Epoch:   was.HighestVotedEpoch(old.Life),
		DownMs:  was.DownMs,
		Life:    old.Life,
		Ordered: true,
	}.String()
}
