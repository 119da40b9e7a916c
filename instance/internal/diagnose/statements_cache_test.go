package diagnose

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

func commitOnDisk(f *Facts)  { f.Settings.Cache.Commit = config.CommitDisk }
func noFollowers(f *Facts)   { f.Cache.Followers = nil }
func noStream(f *Facts)      { f.Cache.Following = cache.Following{} }
func streamOfB(f *Facts)     { f.Cache.Following.Reign.Instance = cache.InstanceID(idB) }
func cacheIsMaster(f *Facts) { f.Cache.Master = true }

func inMemoryOn(names ...string) func(*Facts) {
	return func(f *Facts) { f.View.Commit.InMemory = names }
}

func TestStatementsOnReplication(t *testing.T) {
	checkStatements(t, []statement{
		{
			`"b" is too slow`,
			when{withSlowSlaves, func(f *Facts) { f.View.Peers[0].Eligible = false }},
			unless{func(f *Facts) { f.Unsynced = Unsynced{f.ID, []string{"b"}} }},
		},
		{"its heartbeats do not reach", when{alone, followingM, noStream}, nil},
		{"No slave reaches", when{asMaster, noFollowers}, unless{together(withWorkingMaster, disconnected)}},
		{
			`"b" cannot reach`,
			when{asMaster, func(f *Facts) { f.Cache.Followers[0].Silent = lease }},
			unless{
				peerMaster("b"),
				func(f *Facts) { f.View.Peers[0].Confirmed = false },
				func(f *Facts) { f.Cache.Followers[0].InStep = true },
			},
		},
		{"its heartbeats do not reach", when{streamOfB}, unless{together(asMaster, followingM)}},
		{"No peer can update", when{disconnected, func(f *Facts) { f.Cache.Following.Stuck = "x" }}, nil},
		{"accepts no connection", when{withEdits, disconnected}, unless{peerMaster("b")}},
		{
			"No slave is connected",
			when{asMaster, noFollowers, func(f *Facts) { f.Cache.Stalled = lease }},
			unless{alone},
		},
		{
			`"b" has not caught up`,
			when{withRecoveringSlave, func(f *Facts) { f.Cache.Followers[1].InStep = true }},
			unless{asSlave, func(f *Facts) { f.Cache.Followers[0].NoCopy = true }},
		},
		{
			`"a" has not caught up`,
			when{outOfSync, func(f *Facts) { f.Unsynced = Unsynced{idM, []string{""}} }},
			unless{func(f *Facts) { f.Cache.Following.NoCopy = true }},
		},
		{"cache is not whole", when{outOfSync}, unless{alone, together(asMaster, followingM)}},
		{"cannot publish", when{asMaster, func(f *Facts) { f.ProducerWait = lease }}, unless{asSlave}},
	})
}

func TestStatementsOnCommits(t *testing.T) {
	checkStatements(t, []statement{
		{"Only the master has the latest", when{func(f *Facts) { f.View.Commit.Borrowing = true }}, unless{alone}},
		{"before they are on disk", when{commitOnDisk, inMemoryOn("b")}, unless{alone, inMemoryOn()}},
		{"Commit:memory", nil, unless{quorumOf(0), commitOnDisk}},
		{
			"failover.quorum is not set on b",
			when{commitOnDisk, func(f *Facts) { f.View.Commit.NoQuorum = []string{"b"} }},
			nil,
		},
		{"has not caught up with a master", when{commitOnDisk, inMemoryOn("a")}, nil},
		{"is not disk on b", when{commitOnDisk, inMemoryOn("b")}, nil},
		{
			"may lack the previous master's last writes",
			when{asMaster, withWeakSettings},
			unless{quorumOf(2), func(f *Facts) { f.OpenLoss = "x" }, func(f *Facts) { f.CacheLoss = "" }},
		},
	})
}

func TestStatementsOnRoom(t *testing.T) {
	checkStatements(t, []statement{
		{
			"Upgrade every machine",
			when{withPastEvents, func(f *Facts) { f.Remembered[0].Loss.Cause = archive.EarlierRelease }},
			nil,
		},
		{
			"On b, set",
			when{func(f *Facts) { f.Remembered = []archive.Status{{Shortage: &archive.Shortage{Machines: "b"}}} }},
			nil,
		},
		{
			"Raise failover.cache.max.bytes on w",
			when{withPastEvents, func(f *Facts) { f.Remembered[0].Loss.Machines = "w" }},
			nil,
		},
		{
			"has trouble maintaining",
			when{func(f *Facts) { f.Cache.DiskWarning = "x" }},
			unless{func(f *Facts) { f.Cache.DiskFault = "x" }},
		},
		{
			"is slow, which",
			when{func(f *Facts) { f.SyncTime = slowSync }},
			unless{func(f *Facts) { f.DiskFault = "x" }},
		},
		{
			"are unfinished",
			when{asMaster, func(f *Facts) { f.Cache.Caches = []cache.NamedStatus{{InFlight: 100}} }},
			unless{func(f *Facts) { f.Cache.Master = false }},
		},
		{
			"old entries were deleted",
			when{func(f *Facts) { f.Cache.Maps.Evicted.Count = 1 }},
			unless{func(f *Facts) { f.Cache.Maps.Evicted.Age = mapLossShown }},
		},
		{
			"takes 75 percent of its room",
			when{func(f *Facts) { f.Cache.Maps.Percent = nearlyFullPercent }},
			unless{func(f *Facts) { f.Cache.Maps.Refused.Count = 1 }},
		},
		{
			"writes were refused",
			when{func(f *Facts) { f.Cache.Maps.Refused.Count = 1 }},
			unless{func(f *Facts) { f.Cache.Maps.Refused.Age = mapLossShown }},
		},
	})
}

func TestStatementsOnTheCopy(t *testing.T) {
	checkStatements(t, []statement{
		{
			"Entries:3",
			when{
				func(f *Facts) { f.Cache.Caches = []cache.NamedStatus{{Entries: 3}} },
				func(f *Facts) { f.Cache.Caches[0].Spec.Name = cache.DefaultName },
			},
			nil,
		},
		{
			"InSync:[b]",
			when{asMaster, func(f *Facts) { f.Cache.Followers[0] = cache.Follower{Name: "b", InStep: true} }},
			nil,
		},
		{"InSync:[a]", when{func(f *Facts) { f.Cache.Name = "a" }}, unless{outOfSync, cacheIsMaster}},
		{"CopyingPercent:<nil>", nil, unless{func(f *Facts) { f.Copy.Copying = true }}},
		{"{Of:b ", when{streamOfB}, nil},
		{"{Of:01000000 ", when{alone}, unless{disconnected, followingM}},
		{`replication_in_step{peer="m",id="01000000000000000000000000000000"} 1`, nil, unless{outOfSync}},
		{"replication_lag_records{", nil, unless{noStream, cacheIsMaster}},
		{"} NaN", when{disconnected}, unless{asMaster, func(f *Facts) { f.Cache.Following.Connected = true }}},
		{"master_last_contact_seconds 0", nil, unless{alone}},
		{"log_dropped_total 7", nil, nil},
	})
}

func TestStatementsOnAHandover(t *testing.T) {
	checkStatements(t, []statement{
		{
			"A handover waits",
			when{
				asMaster,
				func(f *Facts) { f.View.HandoverWaits = true },
				func(f *Facts) { f.View.HandoverAge = usualHandoverWait },
			},
			unless{func(f *Facts) { f.View.HandoverWaits = false }, func(f *Facts) { f.View.HandoverAge = 0 }},
		},
		{
			"has ended (dump.service)",
			when{withWaitingHandover, func(f *Facts) { f.AwaitedJobs = []string{"dump.service"} }},
			nil,
		},
		{
			"the remaining 2.0 MiB",
			when{
				withWaitingHandover,
				func(f *Facts) { f.Cache.Followers = []cache.Follower{{Name: f.View.Laggard, BehindBytes: 2 << 20}} },
			},
			unless{
				func(f *Facts) { f.Cache.Followers[0].Name = "z" },
				func(f *Facts) { f.Cache.Followers[0].Snapshot = true },
			},
		},
		{
			"the rest of the cache",
			when{
				withWaitingHandover,
				func(f *Facts) { f.Cache.Followers = []cache.Follower{{Name: f.View.Laggard, BehindBytes: 1}} },
			},
			nil,
		},
		{"is still copying", when{withCopyingSuccessor}, unless{peerSilent("m")}},
		{"40 of the writes that a has", when{withCopyingSuccessor, func(f *Facts) { f.View.Log.N = 50 }}, nil},
		{
			"It has received",
			when{
				alone,
				func(f *Facts) { f.View.State = heartbeat.StateOpening },
				func(f *Facts) { f.Copy = cache.CopyProgress{Copying: true, Entries: 9} },
			},
			unless{
				together(withWorkingMaster, withCopyingSuccessor),
				func(f *Facts) { f.Copy.Copying = false },
				func(f *Facts) { f.Copy.Entries = 0 },
			},
		},
	})
}

func TestOnlyASlaveThatShouldCatchUpIsSlow(t *testing.T) {
	for name, change := range map[string]func(*lagStory){
		"its master has resigned": func(s *lagStory) { s.facts.Cache.Master = false },
		"it keeps no copy":        func(s *lagStory) { s.slave.NoCopy = true },
		"it has no room":          func(s *lagStory) { s.slave.Short = true },
		"it counts as in sync":    func(s *lagStory) { s.slave.InStep = true },
	} {
		t.Run(name, func(t *testing.T) {
			s := slaveInSync(t)
			change(s)
			s.pass(60, rate{10, 1}, rate{1, 1})
			s.wantNeverSlow(t)
		})
	}
}

func TestOtherProblemsLeaveNoSlaveUnsynced(t *testing.T) {
	f := factsWith(asMaster)
	f.Unsynced = f.NextUnsynced([]admin.Finding{{Code: admin.ProblemVersion, Of: "b"}})
	wantUnreachable(t, f, "after a report of another version")
}

func TestSlaveThatWasInSyncMayTakeAnyTimeForASnapshot(t *testing.T) {
	for _, writes := range []rate{{}, {10, 1}} {
		s := slaveInSync(t)
		s.slave.Snapshot = true
		s.pass(60, writes, rate{})

		s.slave.Snapshot = false // The end of the snapshot is still on its way.
		s.pass(60, writes, rate{})
		s.wantNeverSlow(t)
	}
}

func TestSnapshotWithoutABacklogIsNoRecovery(t *testing.T) {
	s := slaveInSync(t)
	s.pass(60, rate{10, 1}, rate{5, 1})
	s.slave.Snapshot = true
	s.pass(1, rate{}, rate{300, 1})
	s.wantSlow(t, 30, 61)
}

func TestSlaveThatStopsGainingAfterTenMinutesIsSlow(t *testing.T) {
	steady := rate{10, 1}
	s := slaveInSync(t)
	s.pass(1, rate{10_000, 1}, rate{})
	s.pass(599, rate{}, steady)
	s.pass(100, steady, steady)
	s.wantSlow(t, 630, 700)
}

func TestCopyWithoutAStreamNamesNoMaster(t *testing.T) {
	status := cache.Status{Following: cache.Following{Connected: true}}
	if got := CopyOf(status, admin.Status{}).Of; got != "" {
		t.Errorf("master of the copy = %q, want none", got)
	}
}
