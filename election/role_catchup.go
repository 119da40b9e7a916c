package election

import (
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// A new master starts its work only when it has the whole log of the cache. So an optional handover waits for a
// successor that is far behind, while the present master works on. See PROTOCOL.md §6.6.

const (
	// maxSuccessorLag is the age of the oldest record that the successor of an optional handover may lack.
	maxSuccessorLag = 5 * time.Second
	// A slave counts as receiving for this long after its log has grown, with and without a stream from its master.
	receivingTime, receivingTimeWithoutStream = 10 * time.Second, 3 * time.Second
)

// logMark is the end of this master's log at some time.
type logMark struct {
	end heartbeat.LogPos
	at  time.Duration
}

// markLog notes the end of the log, and drops the marks that are older than maxSuccessorLag. A successor has to reach
// the oldest mark, so under steady load it never needs the very last record.
func (m *eligibility) markLog() {
	s := &m.handover.search
	s.marks = append(s.marks, logMark{m.log, m.now})
	for m.now-s.marks[0].at > maxSuccessorLag {
		s.marks = s.marks[1:]
	}
}

// noteLogProgress notes whether the packet p shows that its sender receives the log. It must be called before the
// packet replaces the sender's previous one.
func (m *eligibility) noteLogProgress(sender *peer, p *heartbeat.Packet) {
	// The first packet of a process counts as growth, so that a restart does not make a slow slave look silent.
	hasGrown := sender.Log.Less(p.Log)
	isLevel := p.Flags.Has(heartbeat.FlagConnected) && !p.Log.Less(m.log)
	if hasGrown || isLevel {
		sender.receivedLogAt = m.now
	}
}

// noteConfirmedData notes that data flows to a slave, whose log stands still during a snapshot or a large record.
func (m *eligibility) noteConfirmedData(in SlaveReceived) {
	if p := m.peer(in.Peer); p != nil {
		p.confirmedDataAt = max(p.confirmedDataAt, m.now-in.Ago)
	}
}

// serviceWorks reports whether this master's service is of use to its clients. If not, a wait protects nothing.
func (m *eligibility) serviceWorks() bool {
	const down = announce.ReasonHealth | announce.ReasonAddress | announce.ReasonCommand | announce.ReasonStarting
	return !m.unfitReasons().Has(down)
}

// isBelowMark reports whether the peer p lacks a record that the successor should have.
func (m *eligibility) isBelowMark(p *peer) bool {
	marks := m.handover.search.marks
	return len(marks) > 0 && p.Log.Less(marks[0].end)
}

// isBehind reports whether the handover has to wait for p's copy of the cache. It does not wait for a slave that
// receives nothing, because a handover is the remedy if no slave reaches this master's cache.
func (m *eligibility) isBehind(p *peer) bool {
	if !m.handover.kind.isOptional() || !m.serviceWorks() {
		return false
	}

	if p.confirmedDataAt > 0 && m.now-p.confirmedDataAt < receivingTime {
		return p.Flags.Has(heartbeat.FlagCopying) || m.isBelowMark(p)
	}

	patience := receivingTimeWithoutStream
	if p.Flags.Has(heartbeat.FlagConnected) {
		patience = receivingTime
	}

	isReceiving := p.receivedLogAt > 0 && m.now-p.receivedLogAt < patience
	return isReceiving && m.isBelowMark(p)
}

// laggard returns the possible successor that is least behind, among those that are behind. It may return nil.
func (m *eligibility) laggard() (best *peer) {
	for _, p := range m.peers {
		isLaggard := m.isHeard(p) && m.mayYetTakeOver(p) && m.isBehind(p)
		if isLaggard && (best == nil || best.Log.Less(p.Log)) {
			best = p
		}
	}
	return best
}

// mustAwaitCatchUp reports whether to ignore the READY of the peer p. That is so if p is behind. It is also so if p
// receives nothing, and another slave that is catching up has overtaken it.
func (m *eligibility) mustAwaitCatchUp(p *peer) bool {
	other := m.laggard()
	isOvertaken := other != nil && m.isBelowMark(p) && p.Log.Less(other.Log)
	return m.isBehind(p) || isOvertaken
}

// awaitedLaggard returns the name of the slave for whose copy this master's handover waits, or "".
func (m *eligibility) awaitedLaggard() string {
	if !m.seeksSuccessor() {
		return ""
	}
	if p := m.laggard(); p != nil {
		return p.Name
	}
	return ""
}

// describeLag says how far the peer p is behind.
func (m *eligibility) describeLag(p *peer) string {
	if p.Flags.Has(heartbeat.FlagCopying) || p.Log.N >= m.log.N {
		return p.Name + " is still behind, and its copy of the cache is not whole"
	}
	if missing := m.log.N - p.Log.N; missing > 1 {
		return fmt.Sprintf("%s is still %d records behind with its copy of the cache", p.Name, missing)
	}
	return p.Name + " is still 1 record behind with its copy of the cache"
}
