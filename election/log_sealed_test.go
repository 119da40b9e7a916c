package election

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// The master b has sealed its log of epoch 5 at record 10. It has named this instance as its successor, and this
// instance now wins its claim.
func TestBarrierNamesTheEndOfTheSealedLogOnlyIfNothingCanFollowIt(t *testing.T) {
	sealed := rigRecord(10)
	var unknown heartbeat.LogPos

	for _, c := range []rigCase[heartbeat.LogPos]{
		{"the handover is undisturbed", sealed, unchanged},
		{"the claim is not that of the successor", unknown, func(r *rig) { r.claim.kind = claimAfterDeath }},
		{"there is no quorum", unknown, func(r *rig) { r.cfg.Quorum = 0 }},
		{"commits need no quorum", unknown, func(r *rig) { r.cfg.Commits = false }},
		{"an epoch lies between the terms", unknown, func(r *rig) { r.claim.epoch++ }},
		{"a later term is known", unknown, func(r *rig) { r.disk.Reigned++ }},
		{"a peer shows a longer log", unknown, func(r *rig) { r.c.Log = rigRecord(11) }},
		{"the log ends before the resigner's term", unknown, func(r *rig) {
			r.claim.resignation.Epoch++
			r.claim.epoch++
		}},
		{"the resigner has never heard this instance", unknown, func(r *rig) { r.b.hasAcked = false }},
		{"the resigner last heard it a lease ago", unknown, func(r *rig) { r.b.ackedPacketSentAt -= r.timers.Lease }},
		{"the resigner heard it a little later", sealed, func(r *rig) { r.b.ackedPacketSentAt -= r.timers.Lease - 1 }},
		{"the resigner is forgotten", unknown, func(r *rig) { r.peers = []*peer{r.c} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.useCommits()
			r.log = sealed
			r.b.Log = sealed
			r.c.Log = sealed
			r.seeResignationFor(r.cfg.Self, sealed)
			r.campaign(claimAfterHandover)
			c.vary(r)

			r.beginTerm()
			c.check(t, "end of the sealed log", r.event(EventBarrier).To)
		})
	}
}
