package election

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// machineStart has the settings and the stored state with which a machine starts.
type machineStart struct {
	quorum  uint8
	commits bool
	off     rule.Set
	saved   State
}

func (s machineStart) machine(t *testing.T) *Machine {
	t.Helper()
	cfg := rigConfig()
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
		t.Run(c.name, func(t *testing.T) {
			if got := (machineStart{saved: c.saved}).machine(t).disk.Solo; got != c.want {
				t.Errorf("solo = %v, want %v", got, c.want)
			}
		})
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
		{quorum: 2}:                   true,
		{quorum: 0}:                   false,
		{quorum: 2, off: rule.Agreed}: false,
	} {
		t.Run(fmt.Sprintf("quorum=%d,off=%#x", start.quorum, start.off), func(t *testing.T) {
			if got := start.machine(t).disk.Mark != 0; got != want {
				t.Errorf("quorum %d, rules off %#x: has a mark = %v, want %v", start.quorum, start.off, got, want)
			}
		})
	}
}

func TestInstanceThatCommitsByQuorumSavesItsStateAtTheStart(t *testing.T) {
	for _, commits := range []bool{true, false} {
		t.Run(fmt.Sprint("commits=", commits), func(t *testing.T) {
			m := machineStart{quorum: 2, commits: commits, saved: State{Mark: 5}}.machine(t)

			if got := m.Step(time.Hour, Wake{}).Save != nil; got != commits {
				t.Errorf("commits %v: the first step saves = %v, want %v", commits, got, commits)
			}
		})
	}
}

// The stored state has the term 3, and a vote for a claim of the epoch 4 whose outcome is unknown.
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
		t.Run(fmt.Sprintf("quorum=%v", c.quorum), func(t *testing.T) {
			m := machineStart{quorum: c.quorum, saved: saved}.machine(t)
			if m.disk.Reigned != c.wantEpoch || m.lastMaster != c.wantMaster {
				t.Errorf("quorum %d: the last term is %d of %v, want %d of %v",
					c.quorum, m.disk.Reigned, m.lastMaster, c.wantEpoch, c.wantMaster)
			}
		})
	}
}

func TestInstanceStartsWithAnEmbargoOnVotingOnlyWithAQuorum(t *testing.T) {
	for start, want := range map[machineStart]bool{
		{quorum: 2}:                    true,
		{quorum: 0}:                    false,
		{quorum: 2, off: rule.Embargo}: false,
	} {
		t.Run(fmt.Sprintf("quorum=%d,off=%#x", start.quorum, start.off), func(t *testing.T) {
			if got := start.machine(t).View(time.Hour).Embargo; got != want {
				t.Errorf("quorum %d, rules off %#x: waits = %v, want %v", start.quorum, start.off, got, want)
			}
		})
	}
}

// The log is empty until the input that also brings the claim of b. The answer BEHIND shows that the claim was compared
// with the new log.
func TestLogThatComesWithAPacketIsAppliedFirst(t *testing.T) {
	r := slaveRig(t)
	claim := r.packetFrom(r.b)
	claim.State = heartbeat.StateClaiming
	claim.Asks = 8

	log := LogAt{Log: heartbeat.LogPos{Epoch: 7, N: 3}}
	r.Step(r.now, Received{Packet: claim, From: r.b.addr, Log: &log})
	if !r.hasSent(heartbeat.KindBehind, r.b) {
		t.Error("the claimer was not notified of the longer log")
	}
}

func TestClusterStaysOnLoopbackOnlyWhileTheCacheDoes(t *testing.T) {
	for _, c := range []struct {
		configured bool
		cache      string
		want       bool
	}{
		{true, "127.0.0.1:2711", true},
		{true, "10.0.0.1:2711", false},
		{false, "127.0.0.1:2711", false},
	} {
		t.Run(fmt.Sprintf("configured=%v,cache=%v", c.configured, c.cache), func(t *testing.T) {
			r := followingRig(t)
			r.cfg.Loopback = c.configured

			r.Step(r.now, CacheAt{Addr: netip.MustParseAddrPort(c.cache)})
			if got := r.cfg.Loopback; got != c.want {
				t.Errorf("loopback %v, then a cache at %s: loopback = %v, want %v", c.configured, c.cache, got, c.want)
			}
		})
	}
}

func TestMasterChecksForIsolationBetweenItsHeartbeats(t *testing.T) {
	goodbye := func(r *rig) { r.add("d").left = true }
	for _, c := range []rigCase[bool]{
		{"no packet has arrived for 3.5 s", true, unchanged},
		{"a goodbye has just arrived", false, goodbye},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.pass(3500 * time.Millisecond)
			r.heartbeats.next = r.now + time.Second
			c.vary(r)

			r.Step(r.now, Wake{})
			c.check(t, "isolated", r.isolated)
		})
	}
}

// No packet has arrived for 4.5 s, and the master times out after 5 s.
func TestSlaveDoesNotCheckForIsolationWhileItsMasterIsLive(t *testing.T) {
	r := followingRig(t)
	r.pass(4500 * time.Millisecond)

	r.Step(r.now, Wake{})
	if r.isolated {
		t.Error("the slave counts as isolated before its master has timed out")
	}
}

func TestMachineWakesForADeadlineBeforeItsNextHeartbeat(t *testing.T) {
	r := followingRig(t)

	out := r.Step(r.now, SetMaintenance{For: 300 * time.Millisecond})
	if got := out.WakeAt - r.now; got != 300*time.Millisecond {
		t.Errorf("the machine wakes after %v, want at the end of the maintenance after 300ms", got)
	}
}

func TestStateCountsAsStoredOnlyAfterItsSave(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the save is under way", false, unchanged},
		{"the rule is off", true, withoutRule(rule.SaveFirst)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)
			c.check(t, "stored", r.isStored(r.requestSave()))
		})
	}
}

// Two saves are under way: one for a drain, and a later one with version 2 of the list.
func TestListOfVotersIsPublishedOnlyAfterItsOwnSave(t *testing.T) {
	r := followingRig(t)
	r.useQuorum()
	earlierSave := r.Step(r.now, Drain{}).SaveSeq

	next := r.voters
	next.N = 2
	r.setVoters(next)
	ownSave := r.Step(r.now, Wake{}).SaveSeq

	r.Step(r.now, Saved{Seq: earlierSave})
	if got := r.nextHeartbeat().Voters.N; got != 1 {
		t.Errorf("version of the list after an earlier save = %d, want 1", got)
	}

	r.Step(r.now, Saved{Seq: ownSave})
	if got := r.nextHeartbeat().Voters.N; got != 2 {
		t.Errorf("version of the list after its own save = %d, want 2", got)
	}
}

func TestFailedSaveEndsOnlyTheClaimWhoseEpochItContained(t *testing.T) {
	for _, c := range []rigCase[heartbeat.State]{
		{"the save of the claim", heartbeat.StateSlave, unchanged},
		{"a save before the claim", heartbeat.StateClaiming, func(r *rig) { r.claim.saveSeq++ }},
		{"the claim is stored already", heartbeat.StateClaiming, func(r *rig) { r.claim.stored = true }},
		{"no claim is under way", heartbeat.StateFault, withState(heartbeat.StateFault)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			r.useQuorum()
			r.startClaim(claimAfterSilence)
			failed := r.claim.saveSeq
			c.vary(r)

			r.handleSaveFailed(failed)
			c.check(t, "state", r.state)
		})
	}
}

func TestClaimWithoutAQuorumIsSentAlthoughItsSaveFails(t *testing.T) {
	r := slaveRig(t)
	save := r.Step(r.now, Promote{}).SaveSeq

	r.Step(r.now, SaveFailed{Seq: save})
	if !r.hasSent(heartbeat.KindClaim, r.b) {
		t.Errorf("no claim was sent, and the state is %v", r.state)
	}
}

func TestEventGetsTheNameOfItsPeerUnlessItHasOne(t *testing.T) {
	for given, want := range map[string]string{"": "b", "former": "former"} {
		t.Run(fmt.Sprint("given=", given), func(t *testing.T) {
			r := slaveRig(t)

			r.emit(Event{Type: EventPeerLeft, Peer: r.b.Instance, Name: given})
			if got := r.out.Events[0].Name; got != want {
				t.Errorf("name in an event that had the name %q = %q, want %q", given, got, want)
			}
		})
	}
}

func TestEventsAboutTermsAndNewPeersIdentifyTheStateDirectory(t *testing.T) {
	r := slaveRig(t)
	r.disk.Mark = 1
	r.b.Mark = 2

	for eventType, want := range map[EventType]Identity{
		EventOpened:     r.self().identity(),
		EventEpoch:      r.self().identity(),
		EventMaster:     r.b.identity(),
		EventPeerJoined: r.b.identity(),
		EventPeerLeft:   "",
	} {
		t.Run(eventType.String(), func(t *testing.T) {
			r.clearOutput()
			r.emit(Event{Type: eventType, Peer: r.b.Instance})
			if got := r.out.Events[0].Identity; got != want {
				t.Errorf("identity in the event %v = %q, want %q", eventType, got, want)
			}
		})
	}
}

func TestUnchangedStateIsNotReported(t *testing.T) {
	r := slaveRig(t)

	r.setState(heartbeat.StateSlave, "again")
	if got := r.eventCount(EventState); got != 0 {
		t.Errorf("%d events report a new state, want none", got)
	}
}
