package diagnose

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

func stopIsHeld(f *Facts)    { f.View.StopHeld = true }
func healthPending(f *Facts) { f.HealthPending = true }
func failingChecks(f *Facts) { f.HealthFailsSince = f.Now }
func inMaintenance(f *Facts) { f.View.Maintenance = time.Hour }

func pausedFor(cause string) func(*Facts) {
	return func(f *Facts) {
		f.View.Why = announce.ReasonPaused
		f.View.Pause = cause
		f.View.PauseLeft = time.Minute
	}
}

func declaring(state, reason string) func(*Facts) {
	return func(f *Facts) {
		f.Work = &admin.Workload{State: "starting", Declared: &admin.Declaration{State: state, Reason: reason}}
	}
}

func TestStatementsOnTheWork(t *testing.T) {
	checkStatements(t, []statement{
		{
			`The unit "db.service"`,
			when{func(f *Facts) { unitsOf(f).UnitProblems = units.ProblemsOf("db.service has failed") }},
			nil,
		},
		{
			"may still reach what",
			when{asMaster, declaring(admin.DeclaredStarting, outageProperty), lasting(time.Hour)},
			unless{together(withWorkingMaster, peerWhy("m", announce.ReasonHealth))},
		},
		{"its role: a pause.", when{func(f *Facts) { f.WorstGap.Event = "a pause" }}, nil},
		{
			"a is handing over",
			when{asMaster, func(f *Facts) { f.View.State = heartbeat.StateDraining }},
			unless{stopIsHeld, func(f *Facts) { f.AwaitedJobs = []string{"dump.service"} }},
		},
		{"works on until a successor", when{asMaster, stopIsHeld}, nil},
		{
			"until its jobs or steps",
			when{func(f *Facts) { f.View.Peers[0].Flags = heartbeat.FlagAwaitsJob }},
			unless{alone, func(f *Facts) { f.View.Peers[0].Flags = 0 }},
		},
		{"Starting:true", when{asMaster, healthPending}, unless{asSlave}},
		{"does not work yet", when{asMaster, healthPending}, unless{asSlave}},
		{"keeps crashing", when{peerService("m", announce.ServiceCrashes)}, unless{peerSilent("m")}},
		{"reports that runs", when{peerService("m", announce.ServiceWorkflow)}, unless{peerSilent("m")}},
		{
			"has not left standby",
			when{asMaster, declaring(admin.DeclaredStarted, ""), func(f *Facts) { f.WaitNotCalled = true }},
			unless{declaring(admin.DeclaredStarting, "")},
		},
		{
			"would outlive",
			when{asMaster, lasting(time.Hour), func(f *Facts) { f.EmptyCgroup = "/x" }},
			unless{func(f *Facts) { f.RoleSince = f.Now }},
		},
		{
			"because its health check fails",
			when{withFailingCheck},
			unless{asMaster, func(f *Facts) { f.HealthResult = "" }},
		},
		{
			"Masters have failed",
			when{withFailures, lasting(versionGraceTime)},
			unless{func(f *Facts) { f.Now = f.Started }},
		},
		{
			"Find the error in the log of b",
			when{
				func(f *Facts) { f.Settings.Election.Candidate = true },
				func(f *Facts) { f.FailedStarts = map[heartbeat.InstanceID]peerinfo.FailedStart{idB: {Time: f.Now}} },
			},
			unless{peerSilent("b")},
		},
		{
			"Find the error in the log of a",
			when{unready(announce.ReasonPaused)},
			unless{pausedFor(announce.UnreadableCopy)},
		},
		{
			"Find the error in the log of a",
			when{with33, func(f *Facts) { f.View.Unhealthy = true }},
			unless{pausedFor(announce.UnreadableCopy)},
		},
		{"pauses after a failure", when{pausedFor(election.PauseHealth)}, unless{pausedFor("x")}},
		{
			"pauses after a failure",
			when{withUnit, pausedFor("x")},
			unless{
				pausedFor(NoService),
				func(f *Facts) { f.View.PauseLeft = 0 },
				func(f *Facts) { unitsOf(f).UnitProblems = units.ProblemsOf("x") },
			},
		},
	})
}

func TestStatementsOnEditedFiles(t *testing.T) {
	checkStatements(t, []statement{
		{"Give all instances the same key file", when{withDifferentKeys}, nil},
		{"Give all instances the same key file", when{withDifferentKeys}, nil},
		{
			"config show /srv/ha.properties",
			when{func(f *Facts) { f.NotifyFailure = "x" }, func(f *Facts) { f.Install.File = "/srv/ha.properties" }},
			nil,
		},
		{"It was edited.", when{func(f *Facts) { f.Edits = finding.Describe("edit", "", "It was edited.") }}, nil},
		{
			"It was edited.",
			when{func(f *Facts) { f.KeyEdits = finding.Describe("edit", "", "It was edited.") }},
			unless{func(f *Facts) { f.NotReloaded = []string{"key"} }},
		},
	})
}

// crashingOnM lets the service stop on the master m and start again, often enough to raise an alarm.
func crashingOnM(f *Facts) {
	for range repeatedOutages {
		together(peerWhy("m", announce.ReasonCommand), lasting(lease), peerWhy("m", 0), lasting(0))(f)
	}
}

func TestCrashesAreNotBlamedOnTheMasterToWhichTheServiceReturns(t *testing.T) {
	workedHere := together(asMaster, lasting(time.Hour), lasting(0), withWorkingMaster)
	f := factsWith(workedHere, crashingOnM)
	if got := f.serviceDown(nil); len(got) != 1 {
		t.Errorf("while the service crashes on m, the findings are %v, want one", got)
	}

	together(peerWhy("m", announce.ReasonCommand), lasting(0), asMaster)(f)
	if got := f.serviceDown(nil); len(got) != 0 {
		t.Errorf("after the return of the service, the findings are %v, want none", got)
	}
}

func TestStatementsOnAnOutage(t *testing.T) {
	checkStatements(t, []statement{
		{
			"Find the error in the log of m",
			when{peerWhy("m", announce.ReasonHealth), lasting(time.Hour)},
			unless{withCopyingSuccessor},
		},
		{
			"keeps stopping",
			when{withFailures, func(f *Facts) { f.Uptime.outageSince = f.Now.Add(-time.Hour) }},
			unless{alone},
		},
		{"Why:no heartbeats of other instances", when{alone, func(f *Facts) { f.View.Isolated = true }}, nil},
		{"may lack committed entries", when{alone, func(f *Facts) { f.View.Commit.Lacking = "x" }}, nil},
		{"When the maintenance is finished", when{alone, inMaintenance, lasting(time.Hour)}, nil},
		{"State:works", nil, unless{byPositions, peerSilent("m"), together(alone, followingM)}},
		{"State:works", when{equipped("serve"), peerService("m", serviceOf("function"))}, unless{peerService("m", 0)}},
		{"m is master, but", when{peerWhy("m", announce.ReasonHealth)}, unless{peerSilent("m")}},
		{
			"no new sign of life",
			when{alone, lasting(lease), followingM},
			unless{func(f *Facts) { f.Uptime.outages = 0 }, func(f *Facts) { f.Uptime.master = idM }},
		},
		{
			"OrEarlier:true",
			nil,
			unless{
				asMaster,
				together(asMaster, lasting(0), asSlave, followingM),
				together(alone, lasting(0), withWorkingMaster),
				together(alone, asListener, lasting(lease), withWorkingMaster),
			},
		},
		{"interlok_ha_outage 0", when{alone, asListener, lasting(0)}, unless{together(asSlave, lasting(0))}},
		{"interlok_ha_outage 0", when{alone, lasting(lease), withWorkingMaster, failingChecks, lasting(0)}, nil},
		{"FailingSince:<nil>", when{asMaster, lasting(0)}, unless{failingChecks}},
		{"FailingSince:<nil>", when{asMaster, lasting(0), failingChecks, healthPending}, nil},
	})
}

func withWorkingMaster(f *Facts) { f.View = well().View }

func TestStatementsOnRoles(t *testing.T) {
	checkStatements(t, []statement{
		{"MaintenanceUntil:<nil>", nil, unless{inMaintenance}},
		{"interlok_ha_epoch 4", when{func(f *Facts) { f.View.Follow.Epoch = 4 }}, nil},
		{
			"Role:master Position:0 Epoch:4",
			when{func(f *Facts) { f.View.Follow.Epoch = 4 }},
			unless{func(f *Facts) { f.View.Peers[0].Epoch = 3 }},
		},
		{"Barred:it is drained", when{peerWhy("b", drained)}, unless{peerMaster("b")}},
		{
			"URL:http://127.0.0.1:80",
			when{
				func(f *Facts) { f.About = map[heartbeat.InstanceID]string{idB: "1.2.0 http://127.0.0.1:80"} },
				func(f *Facts) { f.View.Peers[1].Addr = netip.MustParseAddrPort("127.0.0.1:1") },
			},
			unless{func(f *Facts) { f.View.Peers[1].Addr = someAddress }},
		},
	})
}

func peerRuns(name, words string) func(*Facts) { return peerService(name, serviceOf(words)) }

func TestStatementsOnDifferentServices(t *testing.T) {
	checkStatements(t, []statement{
		{
			"would run less",
			when{
				asMaster,
				equipped("serve"),
				peerRuns("b", "serve"),
				lasting(0),
				peerRuns("b", "serve 10.0.0.1"),
				peerMaster("b"),
			},
			nil,
		},
		{"would run less", when{peerRuns("b", "serve")}, unless{peerSilent("b")}},
		{"restart b without it too", when{peerRuns("b", "serve"), lasting(0)}, unless{peerSilent("b")}},
		{
			"would not run the same",
			when{equipped("serve"), peerRuns("b", "")},
			unless{peerSilent("b"), peerRuns("m", "serve 10.0.0.1")},
		},
		{
			"would run less",
			when{equipped("a.service"), peerRuns("m", "b.service"), lasting(0), peerState("m", heartbeat.StateSlave)},
			unless{peerRuns("m", "c.service"), peerRuns("b", "a.service")},
		},
		{"would run less", when{equipped("a.service"), peerRuns("b", "b.service"), lasting(0), peerMaster("b")}, nil},
		{
			"would run less",
			when{equipped("serve"), peerRuns("b", "serve"), lasting(0), peerRuns("b", "serve 10.0.0.1")},
			unless{func(f *Facts) { f.View.State = heartbeat.StateMaster }},
		},
		{"would run less", when{asMaster, peerRuns("b", ""), lasting(0), peerRuns("b", "serve")}, nil},
		{"would run less", when{asMaster, equipped("serve"), lasting(0), peerRuns("b", "serve 10.0.0.1")}, nil},
		{
			"Barred:it is drained",
			when{peerRuns("b", "serve"), ownWhy(drained), func(f *Facts) { f.View.Pause = NoService }},
			nil,
		},
		{"Barred:it lacks", when{pausedFor(NoService)}, nil},
		{"Barred:it lacks", when{peerRuns("b", "serve")}, unless{func(f *Facts) { f.StandbyFails = true }}},
		{
			"Barred:it lacks",
			when{
				peerService("b", announce.ServiceLacking),
				peerWhy("b", announce.ReasonCommand|announce.ReasonPaused),
			},
			unless{peerWhy("b", 0)},
		},
	})
}

func TestOnlyALiveAndReadyPeerCanProvideTheService(t *testing.T) {
	for i, obstacle := range (unless{peerSilent("b"), peerWhy("b", drained)}) {
		if got := factsWith(peerRuns("b", "serve"), lasting(0), obstacle).AbleProviders(); len(got) > 0 {
			t.Errorf("providers with obstacle %d = %v, want none", i+1, got)
		}
	}
}

func TestEachDetailExplainsOnlyItsOwnReason(t *testing.T) {
	const starting, command = announce.ReasonStarting, announce.ReasonCommand
	for _, c := range []struct {
		why    announce.Reasons
		detail func(*Facts)
		ending string
	}{
		{announce.ReasonPaused, pausedFor("x"), "ends the pause)"},
		{announce.ReasonFault, together(), "its own status says why"},
		{announce.ReasonFault, func(f *Facts) { f.View.Fault = "no socket" }, "no socket"},
		{announce.ReasonAddress, together(), "cannot take the address"},
		{announce.ReasonAddress, func(f *Facts) { f.UnfitCard = "no cable" }, "no cable"},
		{announce.ReasonDisk, together(), "cannot be written"},
		{announce.ReasonDisk, func(f *Facts) { f.DiskFault = "no space" }, "no space"},
		{command, func(f *Facts) { f.Work = &admin.Workload{State: "stopping"} }, "takes nothing new"},
		{command, func(f *Facts) { f.StartFailure = "no licence" }, "no licence"},
		{starting, func(f *Facts) { f.Fencing = true }, "the fence command has succeeded"},
		{starting, withUnit, "all units yet, or no health check has passed"},
		{starting, declaring(admin.DeclaredStarting, "no broker"), "no broker"},
		{starting, declaring("", "no broker"), "has not called interlok-ha wait"},
	} {
		f := factsWith(c.detail)
		if got := f.OwnReason(c.why); !strings.HasSuffix(got, c.ending) {
			t.Errorf("reason = %q, want the ending %q", got, c.ending)
		}
		if got, want := f.OwnReason(drained), Reason(drained); got != want {
			t.Errorf("reason of a drain beside %q = %q, want %q", c.ending, got, want)
		}
	}
}

func TestFormerMasterReportsNothingAboutTheService(t *testing.T) {
	f := factsWith(asListener, withStoppedAddress, stopIsHeld)
	f.Lasting = []admin.Finding{{Code: admin.ProblemWorkflow}}
	f.Work = &admin.Workload{Restarts: loopCrashes}
	if got, want := f.Service(), f.ownService(); got != want || f.WorksOn() {
		t.Errorf("service = %v, works on: %t, want %v and no work", got, f.WorksOn(), want)
	}
}

func TestMasterAwaitsOnlyTheChangeOfAPeerThatWasLikeIt(t *testing.T) {
	const more = "serve 10.0.0.1"
	f := factsWith(asMaster, equipped("serve"), peerRuns("b", "serve"), peerRuns("c", more),
		lasting(0), lasting(0), peerRuns("b", more))

	for name, want := range map[string]bool{"b": true, "c": false} {
		if got := f.AwaitsChangeOf(name); got != want {
			t.Errorf("AwaitsChangeOf(%s) = %t, want %t", name, got, want)
		}
	}
	if got := f.Uptime.samePeers; len(got) != 1 {
		t.Errorf("peers with the same service = %q, want b once", got)
	}
}

func withDifferentKeys(f *Facts) {
	f.Reports = map[heartbeat.InstanceID]peerinfo.Report{f.ID: {Keys: []string{"01"}}, idB: {Keys: []string{"02"}}}
}

func TestRemediesNameWhereTheSettingsComeFrom(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ha.properties")
	if err := os.WriteFile(file, []byte("failover.cluster = shop"), 0o600); err != nil {
		t.Fatal(err)
	}
	sets := []string{"failover.delay=1s", "failover.retries=5"}
	s, err := config.Load(config.Source{Hostname: "a", Root: true, File: file, Sets: sets})
	if err != nil {
		t.Fatal(err)
	}

	origin := func(key string) string { return s.Shown(key).Origin }
	asLibrary := func(f *Facts) {
		f.Install = finding.Installation{Origin: origin, Retries: s.Election.Retries, IsLibrary: true}
	}
	otherDifference := func(f *Facts) {
		f.Reports[f.ID] = peerinfo.Report{Settings: map[string]string{"failover.cache.max.entries": "1"}}
		f.Reports[idB] = peerinfo.Report{Settings: map[string]string{"failover.cache.max.entries": "2"}}
	}
	checkStatements(t, []statement{
		{filepath.Base(file), when{alone, func(f *Facts) { f.Settings = s }}, nil},
		{"Give ha.Config.Lease the same value", when{withEdits, asLibrary}, unless{otherDifference}},
	})
}

func TestOnlyANewCleanExitExcusesARestart(t *testing.T) {
	restarted := func(f *Facts) {
		f.Settings.Workload.Restart = config.RestartAlways
		f.Work = &admin.Workload{Restarts: loopCrashes}
		f.ExitedCleanly = true
	}
	checkStatements(t, []statement{
		{"keeps crashing", when{asMaster, restarted}, unless{func(f *Facts) { f.Work.LastExit = &admin.Exit{} }}},
	})
}

func TestUndescribedSlaveCountsWhileItHasACommand(t *testing.T) {
	hasCommand := ofPeer("b", func(p *election.PeerView) { p.Flags = heartbeat.FlagCommand })
	restartsWithout := ofPeer("b", func(p *election.PeerView) {
		p.Flags = 0
		p.Known = 0
	})
	checkStatements(t, []statement{{"would run less", when{hasCommand, lasting(0)}, unless{restartsWithout}}})
}

func TestUnitsAreNotTakenForAGoFunction(t *testing.T) {
	f := factsWith(withUnit)
	f.Work = &admin.Workload{}
	if got := f.Service(); got.Has(announce.ServiceFunction) {
		t.Errorf("service = %v, want one without a function", got)
	}
}

func TestOutageCountsFromTheFirstFailedCheck(t *testing.T) {
	f := factsWith(asMaster, lasting(time.Minute), ownWhy(announce.ReasonHealth))
	f.HealthFailsSince = f.Now.Add(-time.Second)
	if got := f.NextUptime().downtime.total; got != time.Second {
		t.Errorf("downtime = %v, want 1s", got)
	}
}

func TestOutageSoonAfterTheStartBeginsWhenTheServiceLastWorked(t *testing.T) {
	f := factsWith(lasting(time.Second), lasting(time.Second), peerWhy("m", announce.ReasonHealth))
	if got := f.NextUptime().outageSince.Sub(f.Started); got != time.Second {
		t.Errorf("the outage begins %v after the start, want 1s", got)
	}
}

func TestMasterThatOnlyOthersHearCountsAsWorking(t *testing.T) {
	for name, f := range map[string]*Facts{
		"never heard":           factsWith(alone, followingM),
		"last heard as a slave": factsWith(peerState("m", heartbeat.StateSlave), peerSilent("m")),
	} {
		if got := f.NextUptime().master; got != idM {
			t.Errorf("master that was %s = %v, want %v", name, got, idM)
		}
	}
}
