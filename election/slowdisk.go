package election

import (
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A claim and a vote are stored before they are sent, and a sync may take many leases. So an instance says in its
// packets that it is storing one, and the others wait only for those that say so. See PROTOCOL.md §6.2.

// diskWait limits that wait, because a disk may hang for ever. It allows for syncs of 5 s: a vote needs one, and may
// queue behind a save that needs three.
const diskWait = 25 * time.Second

// announcedVote is publishedVote, or else the instance for which a vote is being stored. That notice has neither an
// epoch nor a sequence number, so no release counts it as a vote.
func (m *tenure) announcedVote() heartbeat.Sighting {
	v := m.publishedVote()
	if v == (heartbeat.Sighting{}) && m.promised() && !m.disk.failing {
		v.Instance = m.promise.to
	}
	return v
}

// awaitsStoredVotes reports whether this claim will have its majority once the voters have stored their votes.
func (m *tenure) awaitsStoredVotes() bool {
	if !m.needsVotes() || m.now >= m.claim.start+diskWait {
		return false
	}
	promised := func(p *peer) bool { return p == &m.me || m.confirmed(p) && p.Promise.Instance == m.cfg.Self }
	storing := func(p *peer) bool {
		isMachine := p != &m.me && !p.isWitness() // the database announces nothing
		return isMachine && promised(p) && p.Promise.Epoch < m.claim.epoch
	}
	return m.votesBy(storing) > 0 && m.votesBy(promised) >= m.votesNeeded()
}

// awaitStoredClaim keeps this slave from claiming while the named successor stores its claim. Any other claimer with
// a slow disk may be overtaken.
func (m *standing) awaitStoredClaim(pe *peer) {
	named := m.masterResigned() && m.resigned.Heir == pe.Instance && m.on(RuleHeir)
	storing := pe.State == heartbeat.StateClaiming && pe.Asks == 0 && !pe.Why().Has(heartbeat.ReasonDisk)
	if named && storing && pe.claims == 1 && m.now < m.noMasterSince+diskWait {
		pe.backoffUntil = m.now + m.t.Backoff
	}
}

// grant is a stored vote.
type grant struct {
	epoch uint64
	to    heartbeat.InstanceID
}

// lastGrant returns the latest vote that anybody may have counted. The own vote for a claim that is not stored yet is
// none. If it counted, claimers with slow disks would refuse each other's epochs for ever.
func (m *tenure) lastGrant() grant {
	if m.state == heartbeat.StateClaiming && !m.claim.stored {
		return m.claim.before
	}
	return grant{m.disk.Granted, m.disk.GrantedTo}
}
