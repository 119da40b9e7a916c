package diagnose

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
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
		"disk":     {Flags: candidate | heartbeat.FlagUnhealthy, Reasons: heartbeat.ReasonDisk},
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

// TestReasonsDocumented compares the table of docs/operating.md with what the code makes
// of each reason.
func TestReasonsDocumented(t *testing.T) {
	text, err := os.ReadFile("../../../docs/operating.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(text), "### Can it do the work?")
	rows := regexp.MustCompile("(?m)^\\| `([a-z]+)` \\|.*\\|$").FindAllStringSubmatch(table, len(reasons)+1)
	for i, row := range rows[:min(len(rows), len(reasons))] {
		cells := strings.Split(row[0], "|")
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		why := heartbeat.Reasons(1) << i
		successor, order := "after ready ones", "exit 1"
		if why.Has(heartbeat.Barring) {
			successor = "never"
		} else if why.Has(heartbeat.Hindering) {
			successor = "last"
		}
		if why.Has(heartbeat.Passing) {
			order = "waits"
		}
		if row[1] != reasons[i].code || cells[3] != successor || cells[4] != order || cells[5] != "503" {
			t.Errorf("the row is %s, and the code has %s, %s, %s", row[0], reasons[i].code, successor, order)
		}
		if gives := cells[6] == "hands over to a ready one"; gives != why.Has(HandOverReasons) {
			t.Errorf("the row is %s, and a master gives way to a ready one: %v", row[0], !gives)
		}
		if master := cells[7]; master != "" && !why.Has(heartbeat.Barring) && (master == "200") == why.Has(NotWorking) {
			t.Errorf("the row is %s, and the code says otherwise of /master", row[0])
		}
	}
	if len(rows) != len(reasons) {
		t.Errorf("%d rows, want one for each of %d reasons", len(rows), len(reasons))
	}
}

// TestUnready: what the parts of an instance say of themselves, as slave and as master.
func TestUnready(t *testing.T) {
	const fails, starting, disk = heartbeat.ReasonCommand, heartbeat.ReasonStarting, heartbeat.ReasonDisk
	work := func(state string) *admin.Workload { return &admin.Workload{State: state} }
	for name, tt := range map[string]struct {
		local         Local
		slave, master heartbeat.Reasons
	}{
		"works":          {Local{Work: work("running")}, 0, 0},
		"between starts": {Local{Work: work("waiting")}, 0, fails},
		"fails in vain":  {Local{Work: work("running"), StandbyFails: true}, fails, 0},
		"loads":          {Local{Work: work("starting")}, starting, starting},
		"has loaded":     {Local{Work: work("standby")}, 0, starting},
		"a full disk":    {Local{DiskFault: "no space"}, disk, disk},
		"no token file":  {Local{TokenLate: true}, disk, disk},
		"fences":         {Local{Work: work("stopped"), Fencing: true}, 0, starting},
		"no memory":      {Local{MemoryFull: true}, heartbeat.ReasonMemory, heartbeat.ReasonMemory},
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
	if list := Explain(heartbeat.ReasonDisk | 3<<14); len(list) != 1 {
		t.Errorf("the reasons are %v", list)
	}
}
