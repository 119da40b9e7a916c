package failover

import (
	"cmp"
	"strings"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/election"
)

// logLines maps each election event to the level and text of its log line. Other events are logged by name,
// at debug level.
var logLines = map[election.EventType]struct {
	level zerolog.Level
	text  string
}{
	election.EventConflict:      {zerolog.WarnLevel, "Another master is heard"},
	election.EventDeafPeer:      {zerolog.WarnLevel, "Another master does not receive the heartbeats of this one, and is ignored"},
	election.EventMute:          {zerolog.WarnLevel, "Another master does not receive the heartbeats of this one, so this one stops being master"},
	election.EventIsolated:      {zerolog.WarnLevel, "Isolated"},
	election.EventAlone:         {zerolog.WarnLevel, "No other instance is heard since the start"},
	election.EventVoters:        {zerolog.InfoLevel, "The voters have changed"},
	election.EventClone:         {zerolog.WarnLevel, "Another live instance has this name"},
	election.EventFault:         {zerolog.ErrorLevel, "Taking no part in the election"},
	election.EventSettings:      {zerolog.WarnLevel, "A peer has other settings"},
	election.EventEpochJump:     {zerolog.WarnLevel, "The epoch jumped by more than 1000"},
	election.EventStalled:       {zerolog.WarnLevel, "This process was not run in time"},
	election.EventHandoverFails: {zerolog.WarnLevel, "Hand-over failed; still master"},
	election.EventMaintenance:   {zerolog.InfoLevel, "Maintenance"},
	election.EventNoCandidate:   {zerolog.WarnLevel, "No instance may become master"},
	election.EventNoMajority:    {zerolog.WarnLevel, "No majority"},
	election.EventSaveFailed:    {zerolog.DebugLevel, "State not saved"},
	election.EventHandover:      {zerolog.InfoLevel, "Handing over"},
	election.EventEpoch:         {zerolog.InfoLevel, "Still master, with a new epoch"},
	election.EventSealed:        {zerolog.DebugLevel, "The log has ended for the hand-over"},
	election.EventLogLost:       {zerolog.ErrorLevel, "Records of the cache are lost with the instance that held them"},
	election.EventMaybeLost:     {zerolog.WarnLevel, "Acknowledged records of the cache may be lost"},
	election.EventCollision:     {zerolog.WarnLevel, "Another instance has the slave position that is configured here"},
	election.EventOrder:         {zerolog.DebugLevel, "The order of promotion has changed"},
	election.EventLost:          {zerolog.WarnLevel, "Demoted to slave node"},
	election.EventStopWork:      {zerolog.InfoLevel, "Giving mastership up"},
}

// log writes the log line of an event. A promotion has two lines, as in the Java original.
func (m *Manager) log(e election.Event) {
	l, detail := m.cfg.Log, "detail"
	if m.cfg.Positions {
		if m.logPosition(e) {
			return
		}
		e.Epoch = 0 // not logged, because in protocol version 3.3 this field is only an internal number
	}
	switch e.Type {
	case election.EventMaster:
		m.logMaster(e)
	case election.EventOpened:
		m.master = m.cfg.Election.Self
		l.Info().Uint64("epoch", e.Epoch).Msg("Promoted to Master node")
		l.Info().Msg("Failover Manager has been promoted")
		return
	case election.EventLost, election.EventStopWork:
		detail = "why"
	}
	line := logLines[e.Type] // an event without an entry is logged at level debug, which is the zero value
	if e.Type == election.EventClone && !strings.EqualFold(e.Detail, line.text) {
		line.text = "A state directory is a copy of another one"
	}
	if e.Type == election.EventHandoverFails && e.State != 0 {
		line.text = "The master has refused a hand-over"
	}
	ev := l.WithLevel(line.level)
	if e.Name != "" {
		ev = ev.Str("peer", e.Name)
	}
	if e.Epoch > 0 {
		ev = ev.Uint64("epoch", e.Epoch)
	}
	if e.State != 0 {
		ev = ev.Stringer("state", e.State)
	}
	if e.Type == election.EventCollision { // with multicast several instances can have the same name, so the id is logged too
		ev = ev.Int("position", e.Position).Stringer("id", e.Peer)
	}
	if e.Detail != "" {
		ev = ev.Str(detail, e.Detail)
	}
	ev.Msg(cmp.Or(line.text, e.Type.String()))
}

// logMaster logs that this instance now follows a different master. It does not log the first master seen
// after the start.
func (m *Manager) logMaster(e election.Event) {
	if e.Peer.IsZero() || e.Peer == m.master {
		return
	}
	if !m.master.IsZero() {
		name := cmp.Or(e.Name, e.Peer.String()) // the name is unknown if no heartbeat of the new master has arrived here yet
		m.cfg.Log.Info().Str("peer", name).Uint64("epoch", e.Epoch).Msg("Following another master")
	}
	m.master = e.Peer
}

// logPosition logs an event with the text of the Java original, whose protocol 3.3 ranks the slaves by
// position. It returns false if the event has no such text.
func (m *Manager) logPosition(e election.Event) bool {
	l := m.cfg.Log
	switch e.Type {
	case election.EventPosition:
		// Skip the first assignment if it only repeats the configured slave position, which was logged at
		// startup.
		if e.Position > 0 && (m.placed || e.Position != m.cfg.Position) {
			l.Info().Msgf("Assigning myself slave position %d", e.Position)
		}
		m.placed = true
	case election.EventPromoting:
		l.Trace().Msg("Master not available, promoting myself to master.")
	case election.EventMaster:
		if e.Peer.IsZero() {
			return false
		}
		// With multicast several instances can have the same name, so the id is logged too.
		l.Info().Str("peer", e.Name).Str("id", e.Peer.UUID()).Msg("Following this master")
	case election.EventOpened:
		l.Info().Msg("Promoting to MASTER")
	default:
		return false
	}
	return true
}
