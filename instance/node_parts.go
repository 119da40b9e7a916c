package instance

import (
	"io"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/broadcast"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/cacheapi"
	"github.com/interlok-ha/interlok-ha/instance/internal/compare"
	"github.com/interlok-ha/interlok-ha/instance/internal/control"
	"github.com/interlok-ha/interlok-ha/instance/internal/events"
	"github.com/interlok-ha/interlok-ha/instance/internal/history"
	"github.com/interlok-ha/interlok-ha/instance/internal/keyring"
	"github.com/interlok-ha/interlok-ha/instance/internal/members"
	"github.com/interlok-ha/interlok-ha/instance/internal/messages"
	"github.com/interlok-ha/interlok-ha/instance/internal/profile"
	"github.com/interlok-ha/interlok-ha/instance/internal/protocol"
	"github.com/interlok-ha/interlok-ha/instance/internal/rehearsal"
	"github.com/interlok-ha/interlok-ha/instance/internal/steps"
	"github.com/interlok-ha/interlok-ha/instance/internal/watch"
	"github.com/interlok-ha/interlok-ha/instance/internal/work"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminserver"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/internal/network/mcast"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
	"github.com/interlok-ha/interlok-ha/listen"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/replica"
)

// Node is one instance of a cluster.
type Node struct {
	cfg      Config               // the argument of New
	settings *config.Settings     // the same as cfg.Settings
	target   shell.Target         // the cluster on which advised commands act
	install  finding.Installation // where advised settings are changed
	started  time.Time            // when New was called
	quit     func(error)          // ends Run, which then returns the given error

	// These fields say who this instance is to its peers.
	id        heartbeat.InstanceID // identifies this process; it is new at each start
	voterName string               // name under which this instance has its vote; it stays if the host is renamed
	lacksName bool                 // whether it votes in a container without failover.name and failover.cluster.id
	// deathSecret proves that a report of this process's death is genuine. Heartbeats contain only its hash.
	deathSecret [32]byte
	// deathNote proves which slaves were in sync at that death. It is nil with a quorum, and without such reports.
	deathNote *workload.Note

	// These parts elect the master.
	protocol    protocol.Protocol // the rules in use: elections, or Interlok's protocol 3.3
	manager     *failover.Manager // runs the state machine of that protocol
	store       *failover.Store   // keeps its state on disk, and locks the state directory
	dirOrigin   dirOrigin         // how the state directory was found
	control     *control.Control  // carries out the operator's orders, such as a switchover
	members     *members.Roster   // the stored list of the cluster's members
	formerPeers *formerPeers      // the instances met so far; nil with a quorum, and under protocol 3.3
	witness     votingDatabase    // the database that has a vote; nil if no witness is configured
	founded     atomic.Bool       // whether the cluster has an id, and has had a master
	renewals    atomic.Uint64     // how often the permission to work was extended

	// These parts carry the heartbeats.
	keyring   *keyring.Keyring   // the cluster's keys and the API's token, which can be reloaded
	links     *mcast.Conn        // the sockets for heartbeats; nil if the packets go by TCP
	listen    *listen.Service    // receives and checks the peers' packets
	broadcast *broadcast.Service // signs and sends this instance's packets
	senders   senders            // the instances and addresses from which valid packets have arrived
	probes    probeLimiter       // limits the connections that test whether a silent peer has died

	// These parts hold this instance's copy of the replicated cache.
	cache           cache.Internal             // the copy itself
	replica         *replica.Replica           // joins the copy with the election
	caches          cacheapi.API               // answers the API's requests for entries
	cacheAddr       atomic.Pointer[netip.Addr] // address at which the cache listens; nil if the settings name one
	cacheCannotMove atomic.Bool                // whether the cache cannot listen at its interface's new address yet
	loss            *events.LossRecord         // loss of entries that this instance lacked when it became master
	leftBehind      *events.LossRecord         // loss of entries that only an unused state directory here has

	// This copy is known to record every publish that began in this epoch or later. It may lack the records of earlier
	// ones, if writes of a previous master were lost.
	trustedSince atomic.Uint64

	// Only the goroutine that delivers the cache's events uses these fields.
	cacheLog     *events.CacheLog     // logs those events
	lastDeadPeer heartbeat.InstanceID // instance whose death was reported last

	// These parts record the progress of the service's messages in the cache.
	profiler   *profiler.Profiler // passes the events of the hooks in this process to the plugins
	steps      *steps.Tracker     // receives the hooks of programs in other processes
	ledger     *ledger.Ledger     // decides whether a message or an effect runs, or is skipped
	mirror     *mirror.Mirror     // stores the ledger's records in the cache
	isRecorded bool               // whether the settings name the plugin failover
	runs       runEngine          // the runs of durable workflows
	messages   *messages.API      // answers the API's requests for messages
	notices    *notices.Board     // the warnings that the service's hooks have raised
	metrics    io.WriterTo        // counts the steps for /metrics
	profile    *profile.Profile   // sums up the durations of steps, together with the peers
	rehearsal  *rehearsal.Summary // the results of rehearsed takeovers; nil unless the instance rehearses

	// These parts run the user's service on the master, or accompany it.
	work        work.Work                // starts and stops the command or function
	command     *work.Command            // the same as work if that is a command, otherwise nil
	commandPort *adminserver.CommandPort // where COMMAND can use the API; nil without COMMAND, or without a free port
	ending      work.Ending              // when the last stop of the service began and ended
	floating    floatingAddresses        // the IP addresses that only the master has
	units       serviceUnits             // the systemd units of the service, if it has any
	health      *workload.Health         // runs the health check; nil if there is none
	fence       *work.Fence              // runs the command that switches an earlier master off
	notifier    *work.Notifier           // runs failover.notify.command at each change of role

	// These parts serve the API, and collect what it reports about the past and about the peers.
	admin         *adminserver.Server // the HTTP server
	feed          *events.Feed        // sends the events of this instance to subscribers
	history       *history.History    // the terms of the masters, and other changes of the cluster
	peerReports   *compare.Peers      // the settings and keys that the peers have reported
	masterReports masterReports       // what the master has last reported to this slave
	watcher       watch.Watcher       // the results of the periodic checks
}
