package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// machineStart has the settings and the stored state with which a machine starts.
type machineStart struct {
	quorum  uint8
	commits bool
	off     Rules
	saved   State
}

func (s machineStart) machine(t *testing.T) *Machine {
	t.Helper()
	cfg := peerRigConfig()
	cfg.Quorum = s.quorum
	cfg.Commits = s.commits
	cfg.Off = s.off

	m, err := New(cfg, s.saved, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestInstanceStartsSoloIfItHasNeverMetAPeer(t *testing.T) {
	for _, c := range []struct {
		name  string
		saved State
		want  bool
	}{
		{"the first start", State{}, true},
		{"a restart of a single instance", State{MaxEpoch: 3, Solo: true}, true},
		{"a restart in a cluster", State{MaxEpoch: 3}, false},
	} {
		if got := (machineStart{saved: c.saved}).machine(t).disk.Solo; got != c.want {
			t.Errorf("%s: solo = %v, want %v", c.name, got, c.want)
		}
	}
}

func TestStoredIDReplacesTheConfiguredNodeID(t *testing.T) {
	m := machineStart{saved: State{ID: "chosen"}}.machine(t)

	got := m.Step(time.Hour, Wake{}).Send[0].Packet.Node
	if want := heartbeat.NewNodeID("test", "chosen"); got != want {
		t.Errorf("node id in the first heartbeat = %x, want %x", got, want)
	}
}

func TestStateDirectoryGetsAMarkOnlyForAListOfVoters(t *testing.T) {
	for start, want := range map[machineStart]bool{
		{quorum: 2}:                  true,
		{quorum: 0}:                  false,
		{quorum: 2, off: RuleAgreed}: false,
	} {
		if got := start.machine(t).disk.Mark != 0; got != want {
			t.Errorf("quorum %d, rules off %#x: has a mark = %v, want %v", start.quorum, start.off, got, want)
		}
	}
}

func TestInstanceThatCommitsByQuorumSavesItsStateAtTheStart(t *testing.T) {
	for _, commits := range []bool{true, false} {
		m := machineStart{quorum: 2, commits: commits, saved: State{Mark: 5}}.machine(t)

		if got := m.Step(time.Hour, Wake{}).Save != nil; got != commits {
			t.Errorf("commits %v: the first step saves = %v, want %v", commits, got, commits)
		}
	}
}

func TestLastClaimBeforeARestartCountsAsWonOnlyWithoutAQuorum(t *testing.T) {
	claimer := heartbeat.InstanceID{9}
	saved := State{MaxEpoch: 4, Reigned: 3, Granted: 4, GrantedTo: claimer}

	for _, c := range []struct {
		quorum     uint8
		wantEpoch  uint64
		wantMaster heartbeat.InstanceID
	}{
		{0, 4, claimer},
		{2, 3, heartbeat.InstanceID{}},
	} {
		m := machineStart{quorum: c.quorum, saved: saved}.machine(t)
		if m.disk.Reigned != c.wantEpoch || m.lastMaster != c.wantMaster {
			t.Errorf("quorum %d: the last term is %d of %v, want %d of %v",
				c.quorum, m.disk.Reigned, m.lastMaster, c.wantEpoch, c.wantMaster)
		}
	}
}

func TestInstanceStartsWithAnEmbargoOnVotingOnlyWithAQuorum(t *testing.T) {
	for start, want := range map[machineStart]bool{
		{quorum: 2}:                   true,
		{quorum: 0}:                   false,
		{quorum: 2, off: RuleEmbargo}: false,
	} {
		if got := start.machine(t).View(time.Hour).Embargo; got != want {
			t.Errorf("quorum %d, rules off %#x: waits = %v, want %v", start.quorum, start.off, got, want)
		}
	}
}
