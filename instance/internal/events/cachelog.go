package events

import (
	"cmp"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// CacheLogConfig holds what a CacheLog needs from its instance.
type CacheLogConfig struct {
	Name   string
	ID     heartbeat.InstanceID
	Feed   *Feed
	NameOf func(heartbeat.InstanceID) string // returns the name that the election has for a peer
	Log    zerolog.Logger
}

// CacheLog logs and publishes the events of the cache. Only the goroutine that delivers them may use it.
type CacheLog struct {
	cfg       CacheLogConfig
	outOfSync map[string]bool // names of the slaves that are out of sync; "" stands for all

	// names has the name of each peer, as earlier events of the cache have given it.
	names map[cache.InstanceID]string
}

// NewCacheLog returns a CacheLog that knows no peers yet.
func NewCacheLog(cfg CacheLogConfig) *CacheLog {
	return &CacheLog{cfg: cfg, outOfSync: map[string]bool{}, names: map[cache.InstanceID]string{}}
}

// Report writes an event of the cache to the log, and publishes it in the API.
func (l *CacheLog) Report(e cache.Event) {
	if e.Type == cache.EventObituary || e.Type == cache.EventRefused || e.Type == cache.EventCommits {
		return // not logged here, because the log shows how the election reacts to these events
	}

	e.Name = l.peerName(e)
	line := cacheLines[e.Type] // an event that is not in the map gets level debug, the zero value
	switch e.Type {
	case cache.EventOutOfStep, cache.EventAlone:
		// Slaves that are out of sync are worth a warning only on a master. A former master loses all its slaves, which
		// is normal.
		if state, _ := l.cfg.Feed.State(); state == heartbeat.StateMaster {
			l.outOfSync[e.Name] = true
			line.level = zerolog.WarnLevel
		}
	case cache.EventInStep:
		if l.outOfSync[e.Name] || l.outOfSync[""] { // a warning was logged, so its end is logged too
			line.level = zerolog.InfoLevel
		}
		delete(l.outOfSync, e.Name)
		delete(l.outOfSync, "")
	}

	log := l.cfg.Log.WithLevel(line.level)
	who := "peer"
	if line.text != "" {
		l.cfg.Feed.Publish(e.Type.String(), e.Name, e.Detail)
	} else { // event types without a text in cacheLines are not published, and are logged at level debug only
		line.text = e.Type.String()
		who = "name"
		if e.Addr.IsValid() {
			log.Stringer("addr", e.Addr)
		}
	}

	if e.Name != "" {
		log.Str(who, e.Name)
	}
	if e.Detail != "" {
		log.Str("detail", e.Detail)
	}
	if e.Count > 0 || e.To > 0 {
		log.Int("count", e.Count).Uint64("from", e.From).Uint64("to", e.To)
	}
	log.Msg(line.text)
}

// peerName returns the name of the peer that an event of the cache is about. If the event has only the
// peer's id, the name comes from an earlier event or from the election.
func (l *CacheLog) peerName(e cache.Event) string {
	name := cmp.Or(e.Name, l.names[e.Peer])
	if e.Peer.IsZero() {
		return name
	}

	switch {
	case e.Type == cache.EventMemberGone:
		delete(l.names, e.Peer)
	case name != "":
		l.names[e.Peer] = name
	case e.Peer == cache.InstanceID(l.cfg.ID):
		return l.cfg.Name
	default:
		return l.cfg.NameOf(heartbeat.InstanceID(e.Peer))
	}
	return name
}

// cacheLines has the text and level of the log line for each type of cache event.
var cacheLines = map[cache.EventType]struct {
	level zerolog.Level
	text  string
}{
	cache.EventConnected: {zerolog.DebugLevel, "Cache stream opened"},
	cache.EventBroken:    {zerolog.DebugLevel, "Cache stream ended"},
	cache.EventInStep:    {zerolog.DebugLevel, "A slave's cache is in sync"},
	cache.EventOutOfStep: {zerolog.DebugLevel, "A slave's cache is out of sync"},
	cache.EventAlone:     {zerolog.DebugLevel, "No slave's cache is in sync"},
	cache.EventLost:      {zerolog.WarnLevel, "Part of the cache is lost"},
	cache.EventMaybeLost: {zerolog.WarnLevel, "Part of the cache may be lost"},
	cache.EventSnapshot:  {zerolog.InfoLevel, "Cache snapshot"},
	cache.EventResync:    {zerolog.WarnLevel, "This copy of the cache differs from the master's; it is fetched anew"},
	cache.EventOrphans:   {zerolog.WarnLevel, "Cache entries that only a deposed master had"},
	cache.EventDisk:      {zerolog.WarnLevel, "The copy of the cache on disk"},
	cache.EventDeposed: {
		zerolog.WarnLevel,
		"Another instance is about to become master in a newer term; writes of this instance are refused",
	},
}
