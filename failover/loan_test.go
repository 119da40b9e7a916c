package failover

import (
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

var someLoan = election.Loan{Known: true, To: announce.Machine{Node: [4]byte{1, 2, 3, 4}, Mark: 0x0506}}

func saveLoan(t *testing.T, s *Store, l election.Loan) {
	t.Helper()
	if err := s.Save(election.State{MaxEpoch: 3, Loan: l}); err != nil {
		t.Fatal(err)
	}
}

// A witness can lend its vote to a master, which then commits with its own copy alone. The witness has to name that
// master to each successor, so its state directory keeps the loan. Each step overwrites the loan of the step before.
func TestLoanIsKeptOverARestart(t *testing.T) {
	dir := t.TempDir()
	store, _ := open(t, dir)
	master := someLoan.To

	for _, step := range []struct {
		name string
		loan election.Loan
	}{
		{"the master borrows the vote", election.Loan{Known: true, To: master}},
		{"the master returns the vote", election.Loan{Known: true}},
		{"the master borrows the vote again", election.Loan{Known: true, To: master}},
		{"the loan may be outdated", election.Loan{Known: false, To: master}},
		{"the witness forgets the loan", election.Loan{}},
	} {
		saveLoan(t, store, step.loan)
		_ = store.Close()

		var restored election.State
		store, restored = open(t, dir)
		if restored.Loan != step.loan {
			t.Errorf("%s: loan after the restart = %+v, want %+v", step.name, restored.Loan, step.loan)
		}
	}
}

func TestVoterThatNeverLentItsVoteHasNoLoanFile(t *testing.T) {
	store, _ := open(t, t.TempDir())

	saveLoan(t, store, election.Loan{})

	if _, err := os.Stat(store.loanFile()); !os.IsNotExist(err) {
		t.Errorf("error of Stat = %v, want that the file does not exist", err)
	}
}

// A voter whose file is damaged does not know its loan, so it vouches for nothing. It keeps its other state.
func TestDamagedLoan(t *testing.T) {
	dir := t.TempDir()
	s, _ := open(t, dir)
	saveLoan(t, s, someLoan)
	_ = s.Close()
	whole, err := os.ReadFile(s.loanFile())
	if want := "\x01\x01\x02\x03\x04\x05\x06" + "\xcb\x5a\xc1\x84"; err != nil || string(whole) != want {
		t.Fatalf("the file has %q, want %q; %v", whole, want, err)
	}
	for i := range whole {
		flipped := append([]byte{}, whole...)
		flipped[i] ^= 2
		for _, b := range [][]byte{whole[:i], flipped} {
			if err := os.WriteFile(s.loanFile(), b, 0o600); err != nil {
				t.Fatal(err)
			}
			s, st := open(t, dir)
			_ = s.Close()
			if st != (election.State{MaxEpoch: 3}) {
				t.Errorf("with the file %q: %+v", b, st)
			}
		}
	}
}

// A loan that could not be written does not pass as stored, however often it is saved.
func TestLoanCannotBeWritten(t *testing.T) {
	dir := t.TempDir()
	s, _ := open(t, dir)
	if err := os.Mkdir(s.loanFile(), 0o700); err != nil { // no file can take its place
		t.Fatal(err)
	}
	for range 2 {
		if err := s.Save(election.State{Loan: someLoan}); err == nil {
			t.Error("the loan passes as stored")
		}
	}
	if err := os.Remove(s.loanFile()); err != nil {
		t.Fatal(err)
	}
	saveLoan(t, s, someLoan)
	_ = s.Close()
	if _, st := open(t, dir); st.Loan != someLoan {
		t.Errorf("got %+v", st.Loan)
	}
}

// answers keeps the log positions of the packets that were sent.
type answers struct{ logs []heartbeat.LogPos }

func (a *answers) Send(p *heartbeat.Packet) error {
	a.logs = append(a.logs, p.Log)
	return nil
}

func (a *answers) SendTo(p *heartbeat.Packet, _ netip.AddrPort) error { return a.Send(p) }

// A new master takes a voter's answer for proof of how far that log goes. So the answer has the present position,
// also when a timeout is due as the packet arrives.
func TestAnswerHasThePresentLog(t *testing.T) {
	for _, due := range []bool{false, true} {
		now := time.Hour
		at := election.LogAt{Log: heartbeat.LogPos{Epoch: 1, N: 5}}
		sender := &answers{}
		m, err := New(Config{
			Election: election.Config{
				Self: heartbeat.InstanceID{1}, Node: heartbeat.NodeID{1}, Name: "a",
				Delay: time.Second, Retries: 5, Candidate: true, Votes: 1,
			},
			Sender: sender,
			Work:   &lostWork{},
			Now:    func() time.Duration { return now },
			LogAt:  func() election.LogAt { return at },
		})
		if err != nil {
			t.Fatal(err)
		}
		m.step(election.Wake{})
		if due {
			now = m.machine.WakeAt()
		}
		at.Log.N = 9
		sender.logs = nil
		m.step(election.Received{From: netip.MustParseAddrPort("127.0.0.1:2710"), Packet: &heartbeat.Packet{
			Kind: heartbeat.KindHeartbeat, State: heartbeat.StateOpening, Epoch: 2,
			Log:      heartbeat.LogPos{Epoch: 1, N: 7},
			Instance: heartbeat.InstanceID{2}, Node: heartbeat.NodeID{2}, Name: "b",
			Seq: 1, Delay: time.Second, Retries: 5, Votes: 1,
		}})
		stale := func(log heartbeat.LogPos) bool { return log != at.Log }
		if len(sender.logs) == 0 || slices.ContainsFunc(sender.logs, stale) {
			t.Errorf("timeout due %v: the answers name %v, want %v", due, sender.logs, at.Log)
		}
	}
}

// An earlier release lends its votes without storing that, and saves its state without flagCommits.
func TestLoanIsStaleAfterDowngrade(t *testing.T) {
	dir := t.TempDir()
	s, _ := open(t, dir)
	saveLoan(t, s, election.Loan{Known: true})
	earlier := slot{Magic: [8]byte([]byte(slotMagic)), Counter: s.counter + 1, MaxEpoch: 4}
	if err := write(s.slot(earlier.Counter), pack(earlier)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{true, false} {
		_ = s.Close()
		var st election.State
		if s, st = open(t, dir); st.Loan.Known || s.Earlier() != want {
			t.Errorf("the loan is %+v, and Earlier %v, want an unknown one and %v", st.Loan, s.Earlier(), want)
		}
		saveLoan(t, s, st.Loan)
	}
}
