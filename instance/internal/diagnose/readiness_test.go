package diagnose

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// TestReasonsAsSent: an earlier release says by flags alone why it cannot take over.
func TestReasonsAsSent(t *testing.T) {
	const candidate = heartbeat.FlagCandidate
	for want, p := range map[string]heartbeat.Packet{
		"":         {Flags: candidate, State: heartbeat.StateSlave},
		"mirror":   {Quorum: 2},
		"witness":  {Quorum: 2, Flags: heartbeat.FlagVoter},
		"drained":  {Flags: candidate | heartbeat.FlagDrained | heartbeat.FlagUnhealthy},
		"paused":   {Flags: candidate | heartbeat.FlagUnhealthy | heartbeat.FlagPaused},
		"health":   {Flags: candidate | heartbeat.FlagUnhealthy},
		"late":     {Flags: candidate | heartbeat.FlagStalled},
		"isolated": {Flags: candidate | heartbeat.FlagIsolated},
		"fault":    {Flags: candidate, State: heartbeat.StateFault},
		"disk":     {Flags: candidate | heartbeat.FlagUnhealthy, Reasons: announce.ReasonDisk},
	} {
		got := ""
		if list := Explain(p.Why()); len(list) > 0 {
			got = list[0].Code
		}
		if got != want {
			t.Errorf("flags %b, reasons %b: %q, want %q", p.Flags, p.Reasons, got, want)
		}
	}
}

// TestUnready: what the parts of an instance say of themselves, as slave and as master.
func TestUnready(t *testing.T) {
	const fails, starting, disk = announce.ReasonCommand, announce.ReasonStarting, announce.ReasonDisk
	work := func(state string) *admin.Workload { return &admin.Workload{State: state} }
	for name, tt := range map[string]struct {
		local         Local
		slave, master announce.Reasons
	}{
		"works":          {Local{Work: work("running")}, 0, 0},
		"between starts": {Local{Work: work("waiting")}, 0, fails},
		"fails in vain":  {Local{Work: work("running"), StandbyFails: true}, fails, 0},
		"loads":          {Local{Work: work("starting")}, starting, starting},
		"has loaded":     {Local{Work: work("standby")}, 0, starting},
		"a full disk":    {Local{DiskFault: "no space"}, disk, disk},
		"no token file":  {Local{TokenLate: true}, disk, disk},
		"fences":         {Local{Work: work("stopped"), Fencing: true}, 0, starting},
		"no memory":      {Local{MemoryFull: true}, announce.ReasonMemory, announce.ReasonMemory},
	} {
		slave := Facts{Local: tt.local, View: election.View{State: heartbeat.StateSlave}}
		master := Facts{Local: tt.local, View: election.View{State: heartbeat.StateMaster}}
		if slave.Unready() != tt.slave || master.Unready() != tt.master {
			t.Errorf("%s: %b as slave and %b as master, want %b and %b", name, slave.Unready(), master.Unready(),
				tt.slave, tt.master)
		}
	}
}

func TestUnknownReasonsAreSkipped(t *testing.T) {
	if list := Explain(announce.ReasonDisk | 3<<14); len(list) != 1 {
		t.Errorf("the reasons are %v", list)
	}
}
