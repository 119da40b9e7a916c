package diagnose

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

func isServiceDown(p admin.Finding) bool { return p.Code == admin.ProblemServiceDown }

// watch observes unchanged facts once a second for the given time, and reports whether they end with service-down.
func watch(f *Facts, d time.Duration) bool {
	f.Uptime = f.NextUptime()
	for range d / time.Second {
		f.Now = f.Now.Add(time.Second)
		f.Uptime = f.NextUptime()
	}
	return slices.ContainsFunc(f.Problems(), isServiceDown)
}

func masterHas(why announce.Reasons) func(*Facts) {
	return func(f *Facts) { f.View.Peers[0].Why = why }
}

// Whatever stops the service is shown at once, and is a problem within two leases.
func TestServiceDown(t *testing.T) {
	for want, change := range map[string]func(*Facts){
		"no master is known":                     alone,
		"until interlok-ha maintenance off":      func(f *Facts) { alone(f); f.View.Maintenance = time.Hour },
		"too few votes":                          func(f *Facts) { alone(f); tooFewVotes(f) },
		"a is taking over":                       func(f *Facts) { alone(f); f.View.State = heartbeat.StateOpening },
		"m is taking over":                       func(f *Facts) { f.View.Peers[0].State = heartbeat.StateOpening },
		"m is handing over":                      func(f *Facts) { f.View.Peers[0].State = heartbeat.StateDraining },
		"m is master, but its health check":      masterHas(announce.ReasonHealth),
		"m is master, but its command":           masterHas(announce.ReasonCommand),
		"m is master, but its work is still":     masterHas(announce.ReasonStarting),
		"m is master, but a network interface":   masterHas(announce.ReasonAddress),
		"a is master, but it does not start its": func(f *Facts) { asMaster(f); f.Fencing = true },
		"a is master, but its command":           func(f *Facts) { asMaster(f); f.Work = &admin.Workload{} },
		"no master is":                           with33,
	} {
		f := well()
		f.ID = heartbeat.InstanceID{9}
		f.View.Why = announce.ReasonWitness
		watch(f, time.Minute)
		stopped := f.Now
		change(f)
		if s := f.service(); s.State != admin.ServiceDown || !s.Since.Equal(stopped) || !strings.Contains(s.Why, want) {
			t.Errorf("%s: the service is %+v", want, s)
		}
		f.Settings.Workload.StopTimeout = time.Hour // it excuses no outage
		if early, due := watch(f, lease), watch(f, lease); early || !due {
			t.Errorf("%s: the problem is %v after one lease, and %v after two", want, early, due)
		}
	}
}

// After a cut, the first read of a witness database can name a dead master. Only further news of it ends an outage.
func TestRumourOfAMasterDoesNotEndAnOutage(t *testing.T) {
	f := well()
	follow := f.View.Follow
	alone(f)
	watch(f, 2*lease)
	f.View.Follow, f.View.Peers = follow, nil
	for f.View.FollowAge = 0; f.View.FollowAge < lease; f.View.FollowAge += time.Second {
		if !watch(f, 0) {
			t.Fatalf("%v after the only news, the service is %+v", f.View.FollowAge, f.service())
		}
		f.Now = f.Now.Add(time.Second)
	}
	if f.View.FollowAge = 0; watch(f, 0) {
		t.Errorf("after further news the service is %+v", f.service())
	}
}

// A candidate that has nothing to run beside one that has is a problem before it becomes master, and an outage then.
func TestCandidateWithoutWork(t *testing.T) {
	missing := admin.Finding{Code: admin.ProblemStandby, Of: "missing"}
	withAddress := func(f *Facts) { f.Settings.Network.Addresses = slices.Grow(f.Settings.Network.Addresses, 1)[:1] }
	for name, tt := range map[string]struct {
		change func(*Facts)
		want   bool
	}{
		"it has nothing":        {func(*Facts) {}, true},
		"it has a function":     {func(f *Facts) { f.Work = &admin.Workload{State: "running"} }, false},
		"it has a health check": {func(f *Facts) { f.Settings.Health.Command = []string{"check"} }, true},
		"it has an address":     {withAddress, true},
		"all only an address":   {func(f *Facts) { withAddress(f); f.View.Peers[0].Service = 0 }, false},
		"an earlier release":    {func(f *Facts) { f.View.Peers[0].Service = 0 }, true},
		"it is a witness":       {func(f *Facts) { f.View.Why = announce.ReasonWitness }, false},
		"the peer is a witness": {func(f *Facts) { f.View.Peers[0].Why = announce.ReasonWitness }, false},
		"nobody has a command":  {func(f *Facts) { f.View.Peers[0].Flags, f.View.Peers[0].Service = 0, 0 }, false},
	} {
		for _, role := range []func(*Facts){func(*Facts) {}, asMaster} {
			f := well()
			role(f)
			f.View.Peers[0].Flags, f.View.Peers[0].Service = heartbeat.FlagCommand, serviceOf("serve")
			tt.change(f)
			found, down := hasKey(f.find(f.Protocol.Checks.transient), missing), watch(f, 2*lease)
			if found != tt.want || down != (tt.want && f.isMaster()) {
				t.Errorf("%s, as %v: the problem is %v, and the service is %+v", name, f.View.State, found, f.service())
			}
			if sent := f.Unready().Has(announce.ReasonCommand); sent != tt.want {
				t.Errorf("%s, as %v: the peers receive the reasons %b", name, f.View.State, f.Unready())
			}
		}
	}
}

// An instance lacks the service also after the death of the peer that had it, until that one returns without it.
func TestProviderIsRemembered(t *testing.T) {
	f := well()
	asMaster(f)
	f.View.Peers[0].Service = serviceOf("serve")
	watch(f, 0)
	f.View.Peers = nil
	if !watch(f, 2*lease) || len(f.AbleProviders()) > 0 {
		t.Errorf("without the peer the service is %+v", f.service())
	}
	f.View.Peers = []election.PeerView{slave(idB, "b")}
	f.View.Peers[0].Known = lease
	if watch(f, 2*lease) {
		t.Errorf("after its return the service is %+v", f.service())
	}
}

// A slave with a command does not say that the service works on a master without one.
func TestMasterWithoutCommand(t *testing.T) {
	states := map[heartbeat.Flags]string{0: admin.ServiceUnknown, heartbeat.FlagCommand: admin.ServiceWorks}
	for flags, want := range states {
		f := well()
		f.Work, f.View.Peers[0].Flags = &admin.Workload{Command: []string{"serve"}}, flags
		if s := f.service(); s.State != want {
			t.Errorf("with the flags %b the service is %+v", flags, s)
		}
	}
}

// A master with a fault that does not stop the service still works, also during maintenance.
func TestServiceWorks(t *testing.T) {
	f := well()
	f.View.Maintenance = time.Hour
	masterHas(announce.ReasonMemory | announce.ReasonDisk | announce.ReasonLate)(f)
	want := admin.Service{State: admin.ServiceWorks, Instance: "m", Since: admin.Time{Time: f.Now}, OrEarlier: true}
	if watch(f, time.Minute) || *f.service() != want {
		t.Errorf("the service is %+v with the problems %v", f.service(), f.Problems())
	}
}

// While the lease is being raised, the master's heartbeats are rarer than this instance's own.
func TestMasterWithLongerLease(t *testing.T) {
	f := well()
	watch(f, time.Minute)
	f.View.FollowAge, f.View.FollowLease = lease, 5*lease
	if watch(f, 0) || f.service().State != admin.ServiceWorks {
		t.Errorf("between two heartbeats the service is %+v", f.service())
	}
}

// An outage begins with the master's last heartbeat, and ends as soon as the service works again.
func TestSilentMaster(t *testing.T) {
	f := well()
	watch(f, time.Minute)
	died, master := f.Now, f.View
	f.Now = died.Add(lease - 1)
	f.View.FollowAge = lease - 1
	if watch(f, 0) || f.service().State != admin.ServiceUnknown {
		t.Errorf("before the end of the lease the service is %+v", f.service())
	}
	alone(f)
	if !watch(f, lease) || !f.service().Since.Equal(died) {
		t.Errorf("after two leases the service is %+v, want down since %v", f.service(), died)
	}
	f.View = master
	want := admin.Service{State: admin.ServiceWorks, Instance: "m", Since: admin.Time{Time: f.Now}}
	if watch(f, 0) || *f.service() != want {
		t.Errorf("after the outage the service is %+v", f.service())
	}
}

// An instance that never sees a master counts the outage from its own start.
func TestDownFromTheStart(t *testing.T) {
	f := well()
	alone(f)
	f.View.State = heartbeat.StateListening
	if watch(f, 2*lease) || f.service().State != admin.ServiceUnknown {
		t.Errorf("while the instance listens the service is %+v", f.service())
	}
	f.View.State = heartbeat.StateSlave
	if down, s := watch(f, 0), f.service(); !down || !s.Since.Equal(f.Started) || !s.OrEarlier {
		t.Errorf("when it has listened the service is %+v", s)
	}
}

// A service that crashes soon after each start is down even while it runs. One that stays up is not.
func TestCrashLoop(t *testing.T) {
	for runs, want := range map[time.Duration]bool{minRecovery - time.Second: true, minRecovery: false} {
		f, down := well(), false
		watch(f, time.Minute)
		for range repeatedOutages {
			masterHas(announce.ReasonCommand)(f)
			watch(f, time.Second)
			masterHas(0)(f)
			down = watch(f, runs)
		}
		if down != want || watch(f, lease) {
			t.Errorf("with runs of %v the problem is %v, and at the end there are %v", runs, down, f.Problems())
		}
	}
}

// After a crash loop, the service has recovered once it has worked for a lease on another master.
func TestCrashLoopEndsOnAnotherMaster(t *testing.T) {
	f := well()
	for range repeatedOutages {
		masterHas(0)(f)
		watch(f, time.Second)
		masterHas(announce.ReasonCommand)(f)
		watch(f, lease)
	}
	f.View.Peers[0].State, f.View.Peers[1].State = heartbeat.StateSlave, heartbeat.StateMaster
	f.View.Follow.Instance = idB
	if watch(f, lease) {
		t.Error(f.Problems())
	}
}

// Hand-overs in quick succession do not add up to an outage.
func TestQuickHandOvers(t *testing.T) {
	f := well()
	watch(f, time.Minute)
	for i := range 10 {
		old, next := &f.View.Peers[i%2], &f.View.Peers[1-i%2]
		old.State = heartbeat.StateDraining
		during := watch(f, time.Second)
		old.State, next.State = heartbeat.StateSlave, heartbeat.StateMaster
		f.View.Follow.Instance = next.ID
		if after := watch(f, time.Second); during || after {
			t.Fatalf("hand-over %d: %v", i, f.Problems())
		}
	}
}

func TestFlapping(t *testing.T) {
	for _, tt := range []struct {
		causes    string
		gap, calm time.Duration
		want      bool
	}{
		{"health crash silence workload", time.Minute, 2 * time.Minute, true},
		{"health switchover health failback health drain health", time.Second, 0, true},
		{"health crash silence workload", time.Minute, 3 * time.Minute, false},
		{"health crash silence workload", 4 * time.Minute, 0, false},
		{"health crash silence", time.Second, 0, false},
		{"crash crash crash switchover stop drain epoch resignation", time.Second, 0, false},
	} {
		f := well()
		for cause := range strings.FieldsSeq(tt.causes) {
			f.Now = f.Now.Add(tt.gap)
			f.Terms = append(f.Terms, admin.Term{To: &admin.Time{Time: f.Now}, Cause: cause})
		}
		f.Terms = append(f.Terms, admin.Term{Cause: admin.CauseCrash})
		f.Now = f.Now.Add(tt.calm)
		got := f.find(f.Protocol.Checks.transient)
		if hasKey(got, admin.Finding{Code: admin.ProblemFlapping}) != tt.want {
			t.Errorf("case %+v: the problems are %v, want flapping: %v", tt, got, tt.want)
		}
	}
}

func TestWorkedBeforeIgnoresThePresentTerm(t *testing.T) {
	f := well()
	f.ID = heartbeat.InstanceID{9}
	watch(f, time.Minute)
	want := f.Uptime.lastWorked
	alone(f)
	watch(f, time.Minute)
	began := f.Now
	if got := f.Uptime.WorkedBefore(began); got.IsZero() || !got.Equal(want) {
		t.Errorf("before the takeover: got %v, want %v", got, want)
	}
	asMaster(f)
	watch(f, time.Minute)
	if got := f.Uptime.WorkedBefore(began); !got.Equal(want) || !f.Uptime.lastWorked.After(began) {
		t.Errorf("after the takeover: got %v, want %v; it last worked at %v", got, want, f.Uptime.lastWorked)
	}
}
