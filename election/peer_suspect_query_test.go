package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// rigWithTwoRetries leaves no time for a query about the master.
func rigWithTwoRetries(r *peerRig) { r.cfg.Retries = 2 }

func TestSlaveQueriesItsPeersOneIntervalBeforeTheMasterTimesOut(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"a slave", rigUnchanged, true},
		{"a moment earlier", func(r *peerRig) { r.followed.heardAt += time.Millisecond }, false},
		{"an instance at fault", rigInState(heartbeat.StateFault), false},
		{"too few retries", rigWithTwoRetries, false},
		{"the rule is off", rigWithout(RuleAsk), false},
	} {
		r := followingPeerRig(t)
		r.pass(4 * time.Second)
		c.vary(r)

		r.tickMasterQuery()
		c.check(t, "queries", r.hasSent(heartbeat.KindHeartbeat, r.slave))
	}
}

func TestMasterQueriesSilentPeersUntilTheyCountAsDead(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"silent for 2 s", rigAfter(2 * time.Second), true},
		{"silent for 5 s", rigAfter(5 * time.Second), false},
	} {
		r := masterPeerRig(t)
		c.vary(r)

		r.tickMasterQuery()
		c.check(t, "queries", r.hasSent(heartbeat.KindHeartbeat, r.slave))
	}
}

func TestMasterThatHasNeverReceivedAPacketSendsNoQuery(t *testing.T) {
	r := bootedPeerRig(t)
	r.state = heartbeat.StateMaster
	r.pass(3 * time.Second)

	r.tickMasterQuery()
	if got := len(r.out.Send); got != 0 {
		t.Errorf("%d queries were sent, want none", got)
	}
}

func TestMasterRepeatsItsQueryMoreOftenThanASlave(t *testing.T) {
	for _, c := range []peerCase[int]{
		{"a slave", rigUnchanged, 3},
		{"a master", rigInState(heartbeat.StateMaster), 10},
	} {
		r := followingPeerRig(t)
		r.pass(4 * time.Second)
		c.vary(r)

		for range 50 {
			r.tickMasterQuery()
			r.pass(10 * time.Millisecond)
		}
		c.check(t, "queries in half a second", len(r.out.Send))
	}
}

func TestPacketsCarryTheQueryUntilItIsAnswered(t *testing.T) {
	for name, r := range map[string]*peerRig{"a slave": followingPeerRig(t), "a master": masterPeerRig(t)} {
		r.pass(4 * time.Second)
		r.tickMasterQuery()
		if !r.nextHeartbeat().Traits.Has(heartbeat.TraitAsks) {
			t.Errorf("%s does not send the query after a silence", name)
		}

		r.receiveFrom(r.other, heartbeat.KindHeartbeat)
		r.tickMasterQuery()
		if r.nextHeartbeat().Traits.Has(heartbeat.TraitAsks) {
			t.Errorf("%s still sends the query after an answer", name)
		}
	}
}

func TestQueryIsAnsweredIfEitherSideIsMasterOrThereIsNews(t *testing.T) {
	hasNews := func(r *peerRig) { r.followed.Seq++ }
	for _, c := range []peerCase[bool]{
		{"this instance is master", rigInState(heartbeat.StateMaster), true},
		{"the sender is master", func(r *peerRig) { r.slave.State = heartbeat.StateMaster }, true},
		{"this slave has a newer packet", hasNews, true},
		{"this slave knows no more", rigUnchanged, false},
		{"its master has timed out", rigWithAll(hasNews, rigAfter(5*time.Second)), false},
		{"it follows another master", rigWithAll(hasNews, func(r *peerRig) { r.followed.Instance[0]++ }), false},
	} {
		r := followingPeerRig(t)
		r.slave.Traits |= heartbeat.TraitAsks
		r.slave.Master = r.followed.Sighting
		c.vary(r)

		r.answerMasterQuery(r.slave, r.packetFrom(r.slave))
		c.check(t, "answers", r.hasSent(heartbeat.KindHeartbeat, r.slave))
	}
}

func TestUnansweredQueryShortensTheWaitForObjections(t *testing.T) {
	for _, c := range []peerCase[time.Duration]{
		{"a query for 1 s", rigUnchanged, 250 * time.Millisecond},
		{"a query for 0.5 s", func(r *peerRig) { r.masterQuery.since += 500 * time.Millisecond }, time.Second},
		{"no query", func(r *peerRig) { r.masterQuery.since = 0 }, time.Second},
		{"a peer cannot answer queries", rigWithFirstReleaseSlave, time.Second},
		{"the master is known only from reports", func(r *peerRig) { r.followed.Instance[0]++ }, time.Second},
	} {
		r := followingPeerRig(t)
		r.pass(4 * time.Second)
		r.tickMasterQuery()
		r.pass(time.Second)
		c.vary(r)
		c.check(t, "wait", r.objectionWaitAfterSilence())
	}
}

func TestIsolatedMasterStopsEarlierIfItsSlavesUseQueries(t *testing.T) {
	for _, c := range []peerCase[time.Duration]{
		{"a master", rigUnchanged, 3 * time.Second},
		{"a slave", rigInState(heartbeat.StateSlave), 4 * time.Second},
		{"too few retries", rigWithTwoRetries, 4 * time.Second},
		{"a peer cannot answer queries", rigWithFirstReleaseSlave, 4 * time.Second},
		{"the rule is off", rigWithout(RuleAsk), 4 * time.Second},
	} {
		r := masterPeerRig(t)
		c.vary(r)
		c.check(t, "silence before the check for isolation", r.isolationCheckAt()-r.now)
	}
}
