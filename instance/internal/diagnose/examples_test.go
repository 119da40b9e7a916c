package diagnose

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/instance/internal/unitwork"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
	examples "github.com/interlok-ha/interlok-ha/test/findings"
)

// furtherExamples cause the findings that problemCases lacks. Each changes the facts of well.
var furtherExamples = []func(*Facts){
	withPastEvents, withEdits, withUnitAdvice, withWeakSettings, withFailures, withSlowSlaves, withFailingCheck,
	withRecoveringSlave, withFailedStart,
	func(f *Facts) { f.StandbyFails = true },
	func(f *Facts) { f.Cache.Paused = true },
	withWaitingHandover, withCopyingSuccessor, withUnkillableService, withUnsyncedPreferred,
	withUnsupportedPeers, withOwnLoopback, withMasterOnLoopback, withUnrecognisedMessages,
	func(f *Facts) {
		asMaster(f)
		f.View.Removed = true
		f.Cache.Followers = nil
		f.Cache.Stalled = lease
		f.Reports = map[heartbeat.InstanceID]peerinfo.Report{idB: {OtherMasters: []string{"d at 192.0.2.4"}}}
		f.FenceRefusal = "its address is unknown"
		f.FenceError = "its address is unknown: make sure that the old machine is off, " +
			"and run interlok-ha fence confirm m"
	},
	func(f *Facts) {
		f.View.Strangers = []election.Stranger{{Name: "d", Restored: true}}
		f.View.Peers[1].Removed = true
		f.View.Twins = []string{"e"}
	},
	func(f *Facts) {
		f.View.Peers[0].Service = announce.ServiceOf(1, 1, 7) | announce.ServiceCommand
		f.Cache.Following.Connected = false
		f.Cache.Following.Through = "b"
	},
	func(f *Facts) {
		f.Work = &admin.Workload{State: "standby"}
		f.View.Peers[1].Service = announce.ServiceOf(0, 0, 7)
	},
	func(f *Facts) {
		alone(f)
		tooFewVotes(f)
		f.View.Why = announce.ReasonWitness
	},
	func(f *Facts) {
		with33(f)
		f.View.State = heartbeat.StateMaster
		f.View.Peers = []election.PeerView{java("h:2", 1)}
		f.View.Unhealthy = true
		f.View.Pause = election.PauseHealth
	},
}

func withPastEvents(f *Facts) {
	f.WorstGap = Gap{Event: "at 2030-01-01T03:00:00Z a pause of 6s ended the term of m", Delay: 2 * time.Second}
	f.FailbackWait = time.Hour
	witnessOf(f).ForgotAt = f.Now.Add(time.Hour)
	witnessOf(f).Writes = 2
	f.Dropped = []string{"o-17"}
	f.Cache.DiskWarning = "there is no room to compact the cache's file"
	f.Cache.Caches = []cache.NamedStatus{{Forgets: true, Retention: time.Minute}}

	remembered := archive.Status{Workflow: "orders", Promised: 72 * time.Hour, Kept: time.Hour}
	remembered.Loss.Cause = archive.NoMemory
	f.Remembered = []archive.Status{remembered}
}

func withEdits(f *Facts) {
	f.CertificateFailed = true
	f.View.Spares = []string{"d", "e"}
	f.ClosedPorts = map[heartbeat.InstanceID]netip.AddrPort{idB: netip.MustParseAddrPort("192.0.2.2:2711")}
	f.Reports = map[heartbeat.InstanceID]peerinfo.Report{
		f.ID: {Settings: map[string]string{"failover.delay": "1s"}},
		idB:  {Settings: map[string]string{"failover.delay": "2s"}},
	}
}

// unitsOf returns the facts of the instance's units.
func unitsOf(f *Facts) *unitwork.Facts {
	if f.Units == nil {
		f.Units = &unitwork.Facts{Settings: f.Settings, Install: &f.Install}
	}
	return f.Units.(*unitwork.Facts)
}

func withUnitAdvice(f *Facts) {
	const job = "dump.service"
	add := func(kind units.AdviceKind, unit, toStart, fact string) {
		u := unitsOf(f)
		u.UnitAdvice = append(u.UnitAdvice, units.Advice{Kind: kind, Unit: unit, Job: toStart, Fact: fact})
	}

	f.Settings.Units = []string{"nginx.service", "dump.timer"}
	unitsOf(f).UnitProblems = units.ProblemsOf("the units wait for their restart (exit status 1)")
	unitsOf(f).CutJobs = []string{`dump@a\x2db.service`}

	add(units.JobFailed, job, job, "the job dump.service failed at 2030-01-01 03:00:00 UTC")
	add(units.JobSkipped, job, job, "the job dump.service was due at 2030-01-01 03:00:00 UTC, "+
		"and the change of master may have skipped it")
	add(units.TimerDiffers, "dump.timer", job, "dump.timer does not fire, because it needs a first run of the job")
	add(units.TimerDiffers, "dump.timer", "", "an outdated drop-in turns off the Persistent= of dump.timer")
	add(units.SystemdSlow, "", "", "at 2030-01-01T03:00:00Z systemd left a request of this instance unanswered for 15s")
	add(units.StoppedByHand, "nginx.service", "", "nginx.service was stopped by hand or by a script on m")
}

func withWeakSettings(f *Facts) {
	f.Unnamed = true
	f.Settings.Election.Quorum = 0
	f.Settings.Keys = slices.Grow(f.Settings.Keys, 1)[:1]
	f.CacheLoss = "entries may be missing"
	f.LostWith = "b"
	f.NotReloaded = []string{"cluster.key"}
}

func withFailures(f *Facts) {
	f.View.Pause = election.PauseHealth
	f.View.PauseLeft = time.Minute
	f.View.Peers[0].Service |= announce.ServiceCrashes | announce.ServiceWorkflow | announce.ServiceInFlight

	end := f.Now.Add(versionGraceTime)
	f.Uptime = Uptime{since: f.Now, outageSince: f.Now, outages: repeatedOutages}
	for i := range flappingChanges {
		to := &admin.Time{Time: end.Add(time.Duration(i-flappingChanges) * time.Minute)}
		f.Terms = append(f.Terms, admin.Term{Instance: "b", To: to, Cause: "health"})
	}
}

// fillIn gives lifelike values to the facts for which the cases have none, or only an "x".
func fillIn(f *Facts) {
	peer := netip.MustParseAddrPort("192.0.2.2:2710")
	for i := range f.View.Peers {
		f.View.Peers[i].Addr = peer
	}
	for i := range f.View.Strangers {
		f.View.Strangers[i].Addr = netip.MustParseAddrPort("192.0.2.4:2710")
	}
	for i := range f.Cache.Caches {
		f.Cache.Caches[i].Spec.Name = cache.DefaultName
	}

	for i, s := range f.Cache.Followers {
		for _, p := range f.View.Peers {
			if cache.InstanceID(p.ID) == s.Instance {
				f.Cache.Followers[i].Name = p.Name
			}
		}
	}
	for i := range f.Unheard {
		f.Unheard[i].Addr = peer
	}

	f.View.Why.Set(f.View.Unhealthy, announce.ReasonHealth)
	f.Unfenced = "m"
	f.Install = examples.Packaged
	f.Members.Members = append(f.Members.Members, statedir.Member{Name: "b"})
	if !f.isMaster() {
		f.Members.Members = append(f.Members.Members, statedir.Member{Name: "m"})
	}

	if f.View.Votes == 2 && len(f.absentNames()) == 0 {
		f.Members.Members = append(f.Members.Members, statedir.Member{Name: "d"})
	}

	f.Settings.Network.Port = 2710
	f.Settings.Workload.StopTimeout = 10 * time.Second
	f.Cache.Maps.Room = 64 << 20
	f.Heard.From = peer.Addr()
	f.Cache.Addr = netip.MustParseAddrPort("192.0.2.1:2711")
	f.Settings.Network.Group = netip.MustParseAddr("230.0.0.1")
	f.Settings.StateDir = "/var/lib/interlok-ha/shop"
	f.Workflows = nil // Other packages word these.

	if f.Foreign.IsValid() || f.Packets.Received == 0 {
		f.Settings.Cluster = "shop"
	}
	if len(f.SetAside) > 0 {
		f.SetAside = []string{f.Settings.StateDir + "/cache.aside"}
	}
	if units.HasProblem(unitsOf(f).UnitProblems, "x") {
		f.Settings.Units = []string{"nginx.service"}
		unitsOf(f).UnitProblems = units.ProblemsOf("nginx.service does not stop: see journalctl -u nginx.service")
	}

	for field, text := range map[*string]string{
		&f.View.Fault:          "the heartbeats cannot be sent",
		&f.View.Pause:          "its command has failed",
		&f.View.Commit.Lacking: "m went on alone, and may be the only one with committed entries of the cache",
		&f.OpenLoss:            "3 writes of m are missing here",
		&f.StopTimeout:         "at 2030-01-01T03:00:00Z the service was killed because it had not stopped after 10s",
		&f.NotifyFailure:       "exit status 1",
		&f.FenceError:          "exit status 1",
		&f.DiskFault:           "no space left on device",
		&f.Cache.DiskFault:     "no space left on device",
	} {
		if *field == "x" {
			*field = text
		}
	}
	if witnessOf(f).Err != nil {
		witnessOf(f).Err = errors.New("connection refused")
	}
}

func TestFindings(t *testing.T) {
	var all []admin.Finding
	collect := func(changes ...func(*Facts)) {
		f := well()
		for _, change := range append(changes, fillIn) {
			if change != nil {
				change(f)
			}
		}

		f.Now = f.Now.Add(versionGraceTime)
		f.Lasting = f.find(f.Protocol.Checks.transient)
		status := f.Status()
		all = slices.Concat(all, status.Problems, status.Advice)
	}

	for _, c := range problemCases {
		collect(c.base, c.change)
	}
	for _, change := range furtherExamples {
		collect(change)
	}

	slices.SortStableFunc(all, func(a, b admin.Finding) int { return cmp.Compare(a.Code, b.Code) })
	examples.Record(t, "cluster", all, "../addresses", "../unitwork")
}
