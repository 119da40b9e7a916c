package diagnose

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// statusAfterOutage applies the changes to the facts of a healthy instance, and returns the status two leases later.
func statusAfterOutage(changes ...func(*Facts)) admin.Status {
	f := well()
	for _, change := range changes {
		change(f)
	}

	watch(f, 2*lease)
	f.Lasting = f.find(f.Protocol.Checks.transient)
	return f.Status()
}

// commandsOf returns the commands in the remedies of the problems, each with the machine on which it is to be run.
func commandsOf(problems ...admin.Finding) (commands []string) {
	for _, p := range problems {
		for _, r := range p.Remedies.Items() {
			commands = append(commands, r.On+": "+r.Command)
		}
	}
	return commands
}

var bothAreDrained = unready(announce.ReasonDrained, announce.ReasonDrained, announce.ReasonWitness)

func twoAreDead(f *Facts) {
	alone(f)
	f.Settings.ClusterID = "id"
	f.View.Votes = 1
	tooFewVotes(f)
	f.View.Missing = []string{"b", "m"}
}

func TestTheFirstCauseHasTheRemedyThatEndsTheOutage(t *testing.T) {
	for name, c := range map[string]struct {
		changes          []func(*Facts)
		summary, command string
	}{
		"both candidates are drained": {
			[]func(*Facts){bothAreDrained}, "No instance may become master", "a: interlok-ha resume",
		},
		"one candidate is broken, and one drained": {
			[]func(*Facts){unready(announce.ReasonHealth, announce.ReasonDrained)},
			"No instance may become master", "b: interlok-ha resume",
		},
		"two machines are dead": {
			[]func(*Facts){twoAreDead}, "Too few voters", "b, m: systemctl start",
		},
		"the cable is pulled": {
			[]func(*Facts){twoAreDead, func(f *Facts) { f.NoCarrier = true }}, "no network link", "a: ip ",
		},
		"a maintenance goes on beside an old alarm": {
			[]func(*Facts){alone, func(f *Facts) { f.View.Maintenance = 100 * lease }, withOldAlarm},
			"The service does not work:", "a: interlok-ha maintenance off",
		},
		"the health check has never passed": {
			[]func(*Facts){asMaster, func(f *Facts) { f.HealthPending = true }, withOldAlarm},
			"does not work yet", "a: journalctl",
		},
	} {
		s := statusAfterOutage(c.changes...)
		if len(s.Causes) == 0 || s.Problems[0].Code != admin.ProblemServiceDown {
			t.Fatalf("if %s, the causes are %v among %v, want some, and the outage first", name, s.Causes, s.Problems)
		}

		cause := s.Problems[s.Causes[0]]
		if !strings.Contains(cause.Summary, c.summary) {
			t.Errorf("if %s, the first cause is %q, want %q", name, cause.Summary, c.summary)
		}
		for _, p := range []admin.Finding{cause, s.Problems[0]} {
			if got := commandsOf(p)[0]; !strings.HasPrefix(got, c.command) {
				t.Errorf("if %s, %s first advises %q, want %q", name, p.Code, got, c.command)
			}
		}
	}
}

func withOldAlarm(f *Facts) { f.NotifyFailure = "exit status 1" }

func TestAServiceThatWorksHasNoCauses(t *testing.T) {
	if s := statusAfterOutage(withOldAlarm); len(s.Problems) != 1 || s.Causes != nil {
		t.Errorf("the causes are %v among %v, want none among one problem", s.Causes, s.Problems)
	}
}

func TestASilentDatabaseIsACauseOnlyWhileVotesAreMissing(t *testing.T) {
	databaseIsDown := func(f *Facts) { witnessOf(f).Err = errors.New("connection refused") }
	for name, c := range map[string]struct {
		outage func(*Facts)
		want   bool
	}{
		"votes are missing":           {twoAreDead, true},
		"both candidates are drained": {bothAreDrained, false},
	} {
		s := statusAfterOutage(c.outage, databaseIsDown)
		got := slices.ContainsFunc(s.Causes, func(i int) bool { return s.Problems[i].Code == admin.ProblemWitness })
		if got != c.want {
			t.Errorf("if %s, the database is a cause: %v, want %v", name, got, c.want)
		}
	}
}

func TestDrainedInstancesAreOnlyToBeResumed(t *testing.T) {
	got := commandsOf(statusAfterOutage(bothAreDrained).Problems...)
	slices.Sort(got)
	if want := []string{"a: interlok-ha resume", "b: interlok-ha resume"}; !slices.Equal(slices.Compact(got), want) {
		t.Errorf("the commands are %q, want only %q", got, want)
	}
}

func TestAStoppedMemberBesideDrainedOnesIsToBeStarted(t *testing.T) {
	s := statusAfterOutage(bothAreDrained, func(f *Facts) { f.Members.Members = []statedir.Member{{Name: "d"}} })
	if got := strings.Join(commandsOf(s.Problems...), "; "); !strings.Contains(got, "d: systemctl start") {
		t.Errorf("the commands are %q, want one that starts d", got)
	}
}

func TestNoMemberIsToBeRemovedWithoutAMaster(t *testing.T) {
	got := commandsOf(statusAfterOutage(twoAreDead).Problems...)
	if all := strings.Join(got, "; "); len(got) != 6 || strings.Contains(all, "members rm") {
		t.Errorf("the commands are %q, want six, without members rm", all)
	}
}

func TestACheckThatNeverPassedShowsItsOutputWithTheAlarm(t *testing.T) {
	f := well()
	asMaster(f)
	f.HealthPending = true
	f.HealthResult = "port 8081 refused"
	if got := f.UnpassedCheck(f.Problems()); got != "" {
		t.Errorf("before the alarm, the log gets %q, want nothing", got)
	}

	if got := f.UnpassedCheck([]admin.Finding{{Code: admin.ProblemServiceDown}}); got != f.HealthResult {
		t.Errorf("with service-down, the log gets %q, want %q", got, f.HealthResult)
	}

	f.Lasting = f.find(f.Protocol.Checks.transient)
	if got := f.UnpassedCheck(f.Problems()); got != f.HealthResult {
		t.Errorf("with the alarm, the log gets %q, want %q", got, f.HealthResult)
	}
	if got := f.Problems()[0].Detail; !strings.Contains(got, f.HealthResult) {
		t.Errorf("the alarm says %q, want %q", got, f.HealthResult)
	}
}
