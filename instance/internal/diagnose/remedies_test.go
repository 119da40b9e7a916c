package diagnose

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	examples "github.com/interlok-ha/interlok-ha/test/findings"
)

func TestAFailingCommandIsReportedWithTheRestrictionsOfItsUnit(t *testing.T) {
	for sandbox, want := range map[string]bool{"": false, "ProtectSystem=": true} {
		f := &Facts{Settings: &config.Settings{}, Sandbox: sandbox}
		text := finding.Describe("", "", "").With(f.repairServiceOn("a")).Finding(f.Target).Text
		if got := strings.Contains(text, "ProtectSystem="); got != want {
			t.Errorf("with the sandbox %q the text is %q, want the restriction in it: %v", sandbox, text, want)
		}
	}
}

func TestAnOutageRefersToOtherProblemsOnlyIfThereAreAny(t *testing.T) {
	refersToOthers := func(outage admin.Finding) bool {
		return strings.Contains(string(outage.Remedies), "Fix the other problems")
	}

	f := well()
	alone(f)
	watch(f, 2*lease)
	if got := f.Problems(); len(got) != 1 || refersToOthers(got[0]) {
		t.Errorf("the problems are %v, want only the outage, with a remedy of its own", got)
	}

	f.View.Fault = "the heartbeats cannot be sent"
	if got := f.Problems(); len(got) != 2 || !refersToOthers(got[0]) {
		t.Errorf("the problems are %v, want an outage that refers to the fault", got)
	}
}

func TestEachCommandOfASecondClusterNamesIt(t *testing.T) {
	for _, change := range furtherExamples {
		examples.CheckAimed(t, findingsOfSecondCluster(change))
	}
	for _, c := range problemCases {
		examples.CheckAimed(t, findingsOfSecondCluster(c.base, c.change))
	}
}

// findingsOfSecondCluster returns the problems and the advice of a machine's second cluster after some changes.
func findingsOfSecondCluster(changes ...func(*Facts)) []admin.Finding {
	f := well()
	f.Target = examples.SecondCluster
	for _, change := range changes {
		if change != nil {
			change(f)
		}
	}

	f.Now = f.Now.Add(versionGraceTime)
	f.Lasting = f.find(f.Protocol.Checks.transient)
	status := f.Status()
	return append(status.Problems, status.Advice...)
}

func TestTheLogCommandHasTheRealNamesOfTheUnits(t *testing.T) {
	f := well()
	f.Settings.Units = []string{"bind9.service", "postfix.service"}
	unitsOf(f).Members = []string{"named.service", "postfix.service", "postfix@-.service"}

	got := finding.Describe("", "", "").With(f.logOn("a")).Finding(f.Target).Remedies.Items()[0].Command
	if want := "*' -u named.service -u postfix.service -u postfix@-.service"; !strings.HasSuffix(got, want) {
		t.Errorf("the command is %q, want it to end with %q", got, want)
	}
}

func TestTheLimitThatWasReachedIsDoubled(t *testing.T) {
	for entries, want := range map[int]string{10: "max.bytes = 128M", 100: "max.entries = 200"} {
		f := well()
		f.Install = examples.Packaged
		f.Cache.Caches = []cache.NamedStatus{{Spec: cache.Spec{MaxEntries: 100}, Entries: entries}}

		got := finding.Describe("", "", "").With(f.enlargeCache).Finding(f.Target).Text
		if !strings.Contains(got, want) {
			t.Errorf("with %d entries the advice is %q, want %q", entries, got, want)
		}
	}
}

func TestOnlyTheSlavesThatLagAreNamed(t *testing.T) {
	f := well()
	f.Cache.Followers = []cache.Follower{
		{Name: "b", InStep: true}, {Name: "c", InStep: true, Behind: 3}, {Name: "d"}, {Name: "e", NoCopy: true},
	}

	got := finding.Describe("", "", "").With(f.checkLagging).Finding(f.Target).Text
	if want := "network of c, d, and"; !strings.Contains(got, want) {
		t.Errorf("the advice is %q, want %q", got, want)
	}
}

func TestTheFormerMasterIsNotStartedIfItIsKnownToRun(t *testing.T) {
	for former, want := range map[string]int{"a": 2, "b": 1, "gone": 2} {
		f := well()
		f.View.Votes = 2
		f.LostWith = former

		got := finding.Describe("", "", "").With(f.askFormerMaster).Finding(f.Target).Remedies.Items()
		if len(got) != want {
			t.Errorf("the remedies about %s are %v, want %d", former, got, want)
		}
	}
}
