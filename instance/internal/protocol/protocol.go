// Package protocol puts the two protocols behind one interface, [Protocol]: the elections of design 3.0.6, and
// the positions of design 3.3. No other part of an instance asks which one runs.
package protocol

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/broadcast"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
	"github.com/interlok-ha/interlok-ha/internal/network/mcast"
	"github.com/interlok-ha/interlok-ha/listen"
	"github.com/interlok-ha/interlok-ha/replica"
)

// Config holds what a protocol needs from its instance. The functions are first called after New has returned.
type Config struct {
	Settings *config.Settings
	Target   shell.Target         // the cluster on which advised commands act
	ID       heartbeat.InstanceID // random bytes; see [Protocol.ID]
	Drop     func(from netip.AddrPort, p *heartbeat.Packet) bool
	// Unsigned receives each packet that is dropped for lack of a signature, and must not keep it. It may be nil.
	Unsigned func(*heartbeat.Packet)
	Log      zerolog.Logger

	Election func() election.Config // returns the configuration of the election, if one is held
	View     func() (election.View, error)
	Tell     func(election.Input)
	// Members returns the stored members. It must not be called before Open.
	Members func() statedir.List
}

// New returns the protocol that the settings choose. It opens nothing yet.
func New(cfg Config) Protocol {
	if cfg.Settings.Design == config.Design33 {
		return newPositions(cfg)
	}
	return &elections{cfg: cfg}
}

// Protocol is the way in which an instance and its peers choose their master: by elections in design 3.0.6, or by
// positions in design 3.3. The other parts of an instance call it wherever the two designs behave differently, so
// that none of them has to check which design is configured.
type Protocol interface {
	Features() Features
	// ID returns the id of this instance.
	ID() heartbeat.InstanceID
	// Token returns this instance's fencing token for an epoch, or "" without Features.Tokens.
	Token(epoch uint64) string
	// Configure adds the state machine to the configuration of the manager.
	Configure(*failover.Config)
	// Observe receives each event of the state machine. It does not block.
	Observe(election.Event)
	// Upkeep is called about once per heartbeat interval, and at most once a second.
	Upkeep(election.View)
	// Describe returns what the status and the checks for problems need to know about the protocol.
	Describe(election.View) diagnose.Protocol

	Transport
	Replication
	Orders
}

// Features says what a protocol can express.
type Features struct {
	Tokens       bool // terms have epochs, and so fencing tokens
	Voting       bool // there can be a quorum and a witness, and promote --force overrules a master
	Keys         bool // packets can be signed
	DeathNotices bool // the keeper can report the death of its instance
	Readiness    bool // packets say why an instance is not ready, so a master can give way to a ready one
	Successors   bool // a master can choose its successor, which takes over under the name that was given
}

// Transport opens the sockets for the packets of a protocol.
type Transport interface {
	// Group returns the multicast group, which may be invalid, and its port.
	Group() (netip.Addr, uint16)
	// Open opens the sockets. Call Close also if it fails.
	Open() (Network, error)
	Close()
	// Listening is called once the receiver runs.
	Listening()
	// Report writes the protocol's periodic log lines until ctx ends. It may return at once.
	Report(ctx context.Context) error
	// RereadKeys reads failover.key.file again.
	RereadKeys() ([]config.Secret, error)
}

// Network holds the open sockets of a protocol.
type Network struct {
	Listen    *listen.Service
	Broadcast *broadcast.Service
	Links     *mcast.Conn // nil if the packets go by TCP
	Own       netip.Addr  // address of the network interface in use
}

// Replication makes the terms of the cache follow those of the state machine.
type Replication interface {
	// OpenCache adds the protocol's settings to cfg, and opens the cache of r. Call it after Transport.Open.
	OpenCache(r *replica.Replica, cfg cache.Config) (*cache.Cache, error)
	// ObserveCache receives each event of the cache.
	ObserveCache(cache.Event)
	// Barrier returns the cache's epoch for a term that is about to begin, and the addresses of the caches from
	// which to fetch missing records.
	Barrier(election.Event) (epoch uint64, addrs []netip.AddrPort)
	// Promote makes the cache master.
	Promote(epoch uint64) error
	// Release makes the cache read-only and stops replicating, because mastership is lost.
	Release()
}

// Orders decides which of an operator's orders a protocol can carry out. Its errors are for the API.
type Orders interface {
	// Serves reports whether a peer is master or may become master.
	Serves(election.PeerView) bool
	// IsSelf reports whether an operator means this instance by the name.
	IsSelf(v election.View, name string) bool
	// FindSuccessor returns the id of the peer that an operator means by the name.
	FindSuccessor(v election.View, name string) (heartbeat.InstanceID, error)
	// CheckSwitchover returns an error if this instance cannot be asked for a switchover now.
	CheckSwitchover(v election.View) error
	// CheckSuccessor returns an error if the protocol would promote another instance than the chosen one.
	CheckSuccessor(v election.View, chosen heartbeat.InstanceID, name string) error
	// CheckMaintenance returns an error if the protocol has no maintenance.
	CheckMaintenance(d time.Duration) error
	// CheckForget returns an error if the protocol has no voters to forget.
	CheckForget() error
}

// packetConn is the connection that sends and receives heartbeats (called pings in the Java protocol 3.3).
type packetConn interface {
	listen.Conn
	broadcast.Conn
	Close() error
}

// matchingPeers returns the peers that match. If some of them are preferred, it returns only those.
func matchingPeers(v election.View, match, prefer func(election.PeerView) bool) []election.PeerView {
	list := slices.DeleteFunc(slices.Clone(v.Peers), func(p election.PeerView) bool { return !match(p) })
	preferred := slices.DeleteFunc(slices.Clone(list), func(p election.PeerView) bool { return !prefer(p) })
	if len(preferred) > 0 {
		return preferred
	}
	return list
}

// SendToMaster returns the error for an order that only the master can carry out.
func SendToMaster(v election.View, p Protocol, hint string) error {
	f := diagnose.Facts{View: v, Protocol: p.Describe(v)}
	return apierror.New(admin.KindNotMaster, "master is "+f.WhereMaster()+": run it there", hint)
}
