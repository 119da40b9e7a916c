package life

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

var mutants = flag.Bool("mutants", false, "run TestMutants")

// mutant is the program without one guard: one text in one file is another.
type mutant struct {
	name           string
	file, old, new string
	life           string // in which it must show
	check          string // one of these must fail
}

const ruleHolds = "return m.cfg.Off&r == 0 }"

// guards are what is taken out, one at a time.
var guards = []mutant{
	{
		"a master that hears from nobody works on", "election/machine.go",
		ruleHolds, "return m.cfg.Off&r == 0 && r != rule.Guard }",
		"three: cut-off", "one",
	},
	{
		"the keeper lets the time pass", "internal/service/workload/frame.go",
		"l.until = until", "l.until = until + 3600e9",
		"three: freeze-instance", "one",
	},
	{
		"two masters do not give way", "election/machine.go",
		ruleHolds, "return m.cfg.Off&r == 0 && r != rule.Yield && r != rule.Mute }",
		"no-quorum: mute", "honest",
	},
	{
		"nobody needs a vote", "election/role_claim.go",
		"return m.cfg.Quorum > 0 && !m.isForced()", "return m.cfg.Quorum > 0 && !m.isForced() && false",
		"three: cut-off cut-off", "one",
	},
	{
		"a vote counts for longer than its giver keeps it", "election/voters_vote.go",
		"return b.at + m.lease()", "return b.at + 2*m.lease()",
		"three: cut-off", "one",
	},
	{
		"voters elect whoever asks, and nobody says that the master lives", "election/machine.go",
		ruleHolds, "return m.cfg.Off&r == 0 && r&(rule.Promise|rule.Object|rule.Relay) == 0 }",
		"three: cut-link", "one",
	},
	{
		"who hands over does not wait for its work", "election/role_handover.go",
		"m.handover.deadline = 0\n", "m.handover.deadline = m.now\n",
		"three address: switchover; stop", "one",
	},
	{
		"a command outlives its keeper", "internal/service/workload/keeper_linux.go",
		"Pgid: k.order.Group, Pdeathsig: unix.SIGKILL", "Pgid: k.order.Group",
		"three: kill-both", "one",
	},
	{
		"epochs do not grow", "election/machine.go",
		"min(m.disk.MaxEpoch+1, heartbeat.MaxEpoch)", "min(1, heartbeat.MaxEpoch)",
		"no-quorum: kill-instance", "one back honest",
	},
	{
		"a restart forgets", "failover/store.go",
		"return best, nil", "return election.State{}, nil",
		"three volatile: switchover; kill-all", "one",
	},
	{
		"a producer does not wait for the slaves", "mirror/ledger.go",
		"err := c.HeldOrAlone(ctx, at)", "_, err := at, error(nil)",
		"no-quorum async busy: power-cut; kill-instance", "kept",
	},
	{
		"another address is not seen", "internal/network/mcast/move.go",
		"if err == nil && !there {", "if err == nil && !there && false {",
		"no-quorum: new-address", "honest",
	},
	{
		"a successor forgets the results of steps", "internal/workflow/runs/replay.go",
		"task.Steps[e.Step] = flowapi.Outcome{State: flowapi.Done, Result: e.Value, Call: e.Call}", "",
		"three python: kill-instance", "kept",
	},
	{
		"a successor leaves out the due times that it has missed", "internal/workflow/runs/schedule.go",
		"next: c.Next,", "next: times.Next(time.Now()),",
		"three workflows: power-cut", "kept",
	},
}

// TestMutants shows that the checks can fail: without each guard a life must be red, and for the reason that is meant.
// Some faults show only with luck, so the steps are played five times over.
func TestMutants(t *testing.T) {
	if needRoot(t); !*mutants {
		t.Skip("needs -mutants")
	}
	for _, g := range guards {
		t.Run(g.name, func(t *testing.T) {
			t.Parallel()
			_, steps, _ := strings.Cut(g.life, ":")
			played, v := play(t, must(parsePlan(g.life+strings.Repeat(";"+steps, 4))), g.build(t), new(tally))
			if t.Logf("%v: %v", played, v); v == nil || !strings.Contains(g.check, v.check) {
				t.Errorf("want a violation of %q", g.check)
			}
		})
	}
}

// TestGuardsAreInTheSource notices a renamed guard at once. The mutants are built only at night.
func TestGuardsAreInTheSource(t *testing.T) {
	for _, g := range guards {
		t.Run(g.name, func(t *testing.T) { g.changed(t) })
	}
}

// changed returns the path of the mutant's file, and its text without the guard.
func (g mutant) changed(t *testing.T) (path, text string) {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("../..", g.file))
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(b), g.old); n != 1 {
		t.Fatalf("%s has %d times what is to be changed, want 1: %s", g.file, n, g.old)
	}
	return path, strings.Replace(string(b), g.old, g.new, 1)
}

// build builds the program from a changed copy of the file.
func (g mutant) build(t *testing.T) string {
	path, text := g.changed(t)
	dir := t.TempDir()
	check(os.WriteFile(dir+"/changed.go", []byte(text), 0o600))
	overlay := fmt.Sprintf(`{"Replace":%s}`, must(json.Marshal(map[string]string{path: dir + "/changed.go"})))
	check(os.WriteFile(dir+"/overlay.json", []byte(overlay), 0o600))
	lab.Do(t, "../..", "go", "build", "-trimpath", "-overlay", dir+"/overlay.json", "-o", dir, "./cmd/interlok-ha")
	return dir + "/interlok-ha"
}
