package replica

import (
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// Config configures a Replica. Most programs set only HeartbeatPort.
type Config struct {
	// HeartbeatPort is the port at which the peers receive heartbeats. If the caches' gossip finds a peer, the election
	// sends heartbeats to that port of its host too.
	HeartbeatPort uint16
	// Sources returns the cache's epoch for a term that is about to begin, and the caches from which to fetch missing
	// records. By default these are the event's own. Protocol 3.3 needs it, because its events have neither.
	Sources func(election.Event) (epoch uint64, caches []netip.AddrPort)
	// Screen may be nil. It sees each event of the cache first, and the election gets that only if it returns true.
	Screen func(cache.Event) bool
}

// Replica is one instance's copy of the cache, together with its part in the election.
//
// With a quorum, four steps lead from a commit to the next master:
//
//  1. The election names the voters, and the master's cache commits a record only when a quorum of them has it.
//  2. Each heartbeat says where the sender's log ends, and whether its copy still has all that it has acknowledged.
//  3. A candidate needs the votes of a quorum too. So one of its voters has each commit, and its vote says so.
//  4. Before the winner works, it fetches what its log lacks. A copy that it has asked refuses earlier masters.
//
// Without a quorum, a commit waits for the slaves that are in sync, and the election prefers such a slave. A master
// without a slave works alone, so two masters can both commit during a split. The one that steps down afterwards sends
// its changes to the other.
//
// In a planned handover the master seals its log, and resigns once its successor has the last record.
type Replica struct {
	cfg      Config
	cacheCfg cache.Config
	cache    cache.Internal
	manager  *failover.Manager
}

// New returns a Replica. Call [Replica.OpenCache] and [Replica.NewManager] next, and run neither part before that.
func New(cfg Config) *Replica {
	if cfg.Sources == nil {
		cfg.Sources = func(e election.Event) (uint64, []netip.AddrPort) { return e.Epoch, e.Addrs }
	}
	return &Replica{cfg: cfg}
}

// OpenCache is [cache.Open] for a cache that acknowledges writes only while the election's lease lasts. It sets
// cfg.Lease. The election gets each event before cfg.OnEvent does.
func (r *Replica) OpenCache(cfg cache.Config) (*cache.Cache, error) {
	if cfg.Now == nil {
		cfg.Now = boottime.Now
	}
	cfg.Lease = func() time.Duration { return r.manager.Guard().Until() }

	onEvent := cfg.OnEvent
	cfg.OnEvent = func(e cache.Event) {
		if r.cfg.Screen == nil || r.cfg.Screen(e) {
			r.informElection(e)
		}
		if onEvent != nil {
			onEvent(e)
		}
	}

	c, err := cache.Open(cfg)
	r.cacheCfg = cfg
	r.cache = c.Internal()
	return c, err
}

// NewManager is [failover.New] for an election that prefers the best copy of the cache. It sets the callbacks into the
// cache, the clock, and the fields of cfg.Election that describe the cache: Cache, Loopback, Commits and Kept. The
// cache gets each event before cfg.Observe does.
func (r *Replica) NewManager(cfg failover.Config) (_ *failover.Manager, err error) {
	if r.cache.Cache == nil {
		return nil, errors.New("replica: the cache is not open; call OpenCache before NewManager")
	}
	if r.cacheCfg.Quorum && cfg.Election.Quorum == 0 {
		return nil, errors.New("replica: the cache commits by a quorum, but the election has none; " +
			"set Quorum in both configurations, or in neither")
	}
	if self := cfg.Election.Self; !self.IsZero() && cache.InstanceID(self) != r.cache.Instance() {
		return nil, errors.New("replica: the cache and the election have different ids; " +
			"set the cache's Config.Instance to the election's Config.Self")
	}

	cfg.Election = r.describeCache(cfg.Election)
	cfg.Now = r.cacheCfg.Now
	cfg.LogAt = r.describeCopy
	cfg.Holders = r.setVoters
	cfg.Barrier = r.fetchMissingRecords
	cfg.Seal = r.sealLog

	observe := cfg.Observe
	cfg.Observe = func(e election.Event) {
		r.informCache(e)
		if observe != nil {
			observe(e)
		}
	}

	r.manager, err = failover.New(cfg)
	return r.manager, err
}

// describeCache returns cfg with the fields that describe the cache.
func (r *Replica) describeCache(cfg election.Config) election.Config {
	cfg.Cache = r.cache.Advertised()
	cfg.Loopback = cfg.Cache.Addr().IsLoopback()
	cfg.Commits = r.cacheCfg.Quorum
	cfg.Kept = !r.cacheCfg.Unkept && (r.cacheCfg.Dir != "" || r.cacheCfg.NoCopy)
	return cfg
}

// describeCopy returns where the local log ends, and whether this copy may lack acknowledged records.
func (r *Replica) describeCopy() election.LogAt {
	// A copy is intact if it has all records that it has acknowledged. Read that before the log position. Otherwise a
	// copy that catches up between the two calls would be reported as intact together with its old position.
	integrity := r.cache.Integrity()
	pos, sync, sureUntil := r.cache.Standing()
	at := election.LogAt{
		Log:       heartbeat.LogPos(pos),
		Sync:      sync,
		Async:     slices.ContainsFunc(r.cacheCfg.Caches, func(s cache.Spec) bool { return !s.Synchronous }),
		SureUntil: sureUntil,
		Copying:   r.cache.Copy().Copying,
		Concluded: integrity.Concluded,
		LastWork:  heartbeat.LogPos(integrity.LastWork),

		Unreadable: integrity.Unreadable,
	}

	at.Copy.Set(integrity.Intact, heartbeat.CopyIntact)
	at.Copy.Set(integrity.Durable, heartbeat.CopyDurable)
	at.Copy.Set(integrity.None, heartbeat.CopyNone)
	at.Copy.Set(integrity.Relied, heartbeat.CopyRelied)
	return at
}

// setVoters passes to the cache the instances whose copies count for a commit.
func (r *Replica) setVoters(h election.Holders) {
	v := cache.Voters{
		Seq:      h.Seq,
		Quorum:   h.Quorum,
		Slaves:   map[cache.InstanceID]int{},
		Own:      h.Own,
		Lent:     h.Lent,
		Lendable: h.Lendable,
		Forced:   h.Forced,
	}
	for _, s := range h.Slaves {
		v.Slaves[cache.InstanceID(s.Instance)] = s.Votes
	}
	r.cache.SetVoters(v)
}

// tell passes an input to the election. That fails only when the manager has ended, and the input no longer matters.
// It waits for the election's goroutine, so the manager's callbacks have to call it from another one.
func (r *Replica) tell(in election.Input) { _ = r.manager.Tell(in) }
