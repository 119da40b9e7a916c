package dbvote

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/witness/register"
	"github.com/interlok-ha/interlok-ha/witness"
)

// TestCopy: a copy of the register on another server has no vote. A master replaces it by a register with a new id,
// so the original has none afterwards.
func TestCopy(t *testing.T) {
	original := &witness.State{Server: "one", Life: "1"}
	a := newMachine(t, 'a', original, "")
	a.reigns(3, 5)
	copied := &witness.State{Value: original.Value, Server: "two", Life: "2"}
	b := newMachine(t, 'b', copied, a.v.Register())
	b.voters = a.voters
	for range 30 {
		b.sends(4, false)
		if said := b.asks(); said != nil || copied.Value != original.Value {
			t.Fatalf("the copy says %+v, and has become %s", said, copied.Value)
		}
		b.now += time.Second
	}
	if err := b.v.Err(); err == nil || !strings.Contains(err.Error(), "written on one, and this is two") {
		t.Errorf("got %v", err)
	}

	sole := newMachine(t, 's', copied, "")
	sole.v.cfg.Quorum = 1
	if sole.reigns(3, 5); copied.Value != original.Value {
		t.Fatalf("a master that has no other vote has made %s of the copy", copied.Value)
	}

	a.at = copied
	a.reigns(3, 5)
	r := register.Parse(copied.Value)
	if a.v.Err() != nil || r.ID == register.Parse(original.Value).ID || r.Epoch <= register.LostEpochs {
		t.Fatalf("the master has made %s of the copy: %v", copied.Value, a.v.Err())
	}
	b.at, b.voters = original, a.voters
	b.sends(2000, false)
	if said := b.asks(); said != nil {
		t.Errorf("the original still says %+v", said)
	}
}

// TestInitOnCopy: the register that an operator makes of a copy belongs to its server at once, and skips epochs.
func TestInitOnCopy(t *testing.T) {
	store := &copyStore{witness.State{Value: `{"id":"old","epoch":2,"life":"1","server":"one"}`, Server: "two",
		Life: "2"}}
	id, err := register.Init(t.Context(), store)
	st := store.State
	isAtHome := register.Home(st) == "two" && register.HomeLife(st) == "2"
	isNew := id != "old" && register.Parse(st.Value).Epoch > register.LostEpochs
	if err != nil || !isAtHome || !isNew {
		t.Errorf("the register is %s: %v", st.Value, err)
	}
}

// TestForcedMasterGetsNewRegister: where the database decides alone, the instances learn of a forced master only from
// the register. So a claim, which cannot win with the new register, must not occupy it.
func TestForcedMasterGetsNewRegister(t *testing.T) {
	old := listing(&witness.State{Value: newRegister("old", witness.State{})}, 1)
	at := &witness.State{Value: newRegister("new", witness.State{})}
	a, b := newMachine(t, 'a', at, "old"), newMachine(t, 'b', at, "old")
	a.v.cfg.Quorum, b.v.cfg.Quorum, a.voters, b.voters = 1, 1, old, old
	for i := range 20 {
		a.sends(4, false)
		a.passes(time.Second)
		if i >= 5 {
			b.sends(5, true)
		}
		b.passes(time.Second)
	}
	if register.Parse(at.Value).Holder != b.id.String() {
		t.Errorf("the register is %s", at.Value)
	}
}

// TestNewHostName: a server that only has a new host name needs no new register, and the advice says so.
func TestNewHostName(t *testing.T) {
	const advice = "start the other servers"
	value := register.Register{ID: "id", Server: "one"}.String()
	for st, want := range map[witness.State]bool{
		{Value: value, Server: "one", Origin: "the host c1"}: true,
		{Value: value, Server: "two"}:                        false,
	} {
		_, err := register.Look(t.Context(), &copyStore{st})
		if err == nil || strings.Contains(err.Error(), advice) != want {
			t.Errorf("for %+v the error is %v", st, err)
		}
	}
}

// copyStore is a Store with one user.
type copyStore struct{ witness.State }

func (s *copyStore) Read(context.Context) (witness.State, error) { return s.State, nil }
func (s *copyStore) Close() error                                { return nil }

func (s *copyStore) Swap(_ context.Context, _, value string) (witness.State, error) {
	s.Value = value
	return s.State, nil
}

// TestRegisterWithoutServer: a register of an earlier release keeps its id and its vote, and learns its server.
func TestRegisterWithoutServer(t *testing.T) {
	at := &witness.State{Value: `{"id":"old","epoch":2,"life":"1"}`, Server: "one", Life: "1"}
	a := newMachine(t, 'a', at, "old")
	a.voters = listing(at, 2)
	a.reigns(3, 10)
	if a.v.Err() != nil || register.Parse(at.Value).ID != "old" || register.Home(*at) != "one" {
		t.Errorf("the register is %s: %v", at.Value, a.v.Err())
	}
}

// TestStateLost: an instance that has lost its state does not take its own register for another cluster's.
func TestStateLost(t *testing.T) {
	at := &witness.State{}
	a := newMachine(t, 'a', at, "")
	a.v.Hears(a.now, [16]byte{'b'}, "orders-2")
	a.reigns(1, 5)
	b := newMachine(t, 'b', at, "")
	b.sends(0, false)
	b.v.sent.name = "orders-2"
	b.passes(3 * time.Second)
	if err := b.v.Err(); err == nil || !strings.Contains(err.Error(), "state directory was lost") {
		t.Errorf("got %v", err)
	}
}

// TestCopyUnderSameName: a copy that nothing tells from the original is reported, because the master never writes it.
func TestCopyUnderSameName(t *testing.T) {
	original := &witness.State{}
	a := newMachine(t, 'a', original, "")
	a.reigns(3, 5)
	b := newMachine(t, 'b', new(*original), a.v.Register())
	follows := func(master heartbeat.InstanceID) error {
		for range 15 {
			a.now += time.Second
			a.sends(3, true, b.id)
			a.asks()
			b.v.Sent(&heartbeat.Packet{State: heartbeat.StateSlave, Voters: a.voters,
				Master: heartbeat.Sighting{Instance: master}, Heard: []heartbeat.Heard{{Instance: a.id.Prefix()}}})
			b.passes(time.Second)
		}
		return b.v.Err()
	}
	if err := follows(heartbeat.InstanceID{}); err != nil {
		t.Errorf("without a master: %v", err)
	}
	if err := follows(a.id); !errors.Is(err, ErrMasterElsewhere) {
		t.Errorf("with the copy: %v", err)
	}
	b.at = original
	if err := follows(a.id); err != nil {
		t.Errorf("with the original: %v", err)
	}
}
