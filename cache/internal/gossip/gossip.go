// Package gossip lets the instances discover each other, and exchange a few bytes by which they detect differences
// between their copies of the cache. It carries no entries. It may be slow, because heartbeats and replication streams
// reveal a master's death much earlier.
package gossip

import (
	"context"
	"encoding/hex"
	"fmt"
	"log"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache/internal/port"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

// These constants configure memberlist. With them, a silent member becomes suspect within a second, and counts as dead
// two seconds later.
const (
	suspicionMult    = 2
	pushPullInterval = 15 * time.Second
	gossipInterval   = 500 * time.Millisecond
	retransmitMult   = 3
	leaveTimeout     = 300 * time.Millisecond
	// moveTimeout replaces leaveTimeout when an instance leaves in order to rejoin at another address. It is
	// longer because a peer that misses the leave message still expects the instance at the old address, and
	// rejects the new one until it has declared the instance dead.
	moveTimeout = 4 * gossipInterval
	// pauseAfterLeave is a pause after memberlist's Leave, which can return before the last datagram is sent.
	pauseAfterLeave = 10 * time.Millisecond
)

// maxDatagrams is the length of the queue of received datagrams.
const maxDatagrams = 256

// Config configures gossip. The callbacks must not block.
type Config struct {
	Tag      [8]byte // identifies the cluster
	Instance ID
	Name     string
	Peers    []string // host:port of the instances to join

	Port *port.Port
	Dial func(ctx context.Context, to netip.AddrPort) (net.Conn, error)
	Keys func() *secure.Keys // returns the present keys; see also [Gossip.KeysChanged]

	// Beacon announces this instance until ctx ends. It is started anew at each address, and may be nil.
	Beacon func(ctx context.Context)

	// Role returns what this instance advertises; see also [Gossip.RoleChanged].
	Role func() (master bool, term Term)
	// State returns the bytes that are sent to another instance from time to time. There, OnState receives them.
	State   func() []byte
	OnState func([]byte)
	// OnMember is called when a member joins or changes, and OnGone when it leaves or dies. Of the methods of
	// Gossip, they may call only RoleChanged.
	OnMember func(Member)
	OnGone   func(ID)

	Log  zerolog.Logger
	Warn func(subject string) *zerolog.Event // begins a warning about a subject, or returns nil to suppress it
}

// Gossip maintains the list of cluster members, using the memberlist library. Its methods are safe for
// concurrent use, whether or not memberlist is running.
type Gossip struct {
	cfg       Config
	nodeName  string // this instance's name in memberlist: its id in hex
	keyring   *memberlist.Keyring
	datagrams chan *memberlist.Packet // received packets that memberlist will read
	conns     chan net.Conn           // connections that memberlist will read

	metaChanged chan struct{} // notified when this instance's description changes
	restartDue  chan struct{} // notified when the cache's address changes, or plaintext is allowed or forbidden
	joinDue     chan struct{} // notified when there may be an address to join

	mu      sync.Mutex // guards the fields below
	running *delegate  // the running instance of memberlist; callbacks of earlier ones are ignored
	about   string     // the text that SetAbout has published
	members map[ID]Member
	targets map[string]*joinTarget // addresses to join, by host:port
}

// New returns a Gossip that does not run yet.
func New(cfg Config) *Gossip {
	g := &Gossip{
		cfg:         cfg,
		nodeName:    hex.EncodeToString(cfg.Instance[:]),
		datagrams:   make(chan *memberlist.Packet, maxDatagrams),
		conns:       make(chan net.Conn),
		metaChanged: make(chan struct{}, 1),
		restartDue:  make(chan struct{}, 1),
		joinDue:     make(chan struct{}, 1),
		members:     map[ID]Member{},
		targets:     map[string]*joinTarget{},
	}

	for _, p := range cfg.Peers {
		g.targets[p] = &joinTarget{configured: true}
	}

	g.keyring, _ = memberlist.NewKeyring(nil, nil) // cannot fail without keys
	replaceKeys(g.keyring, cfg.Keys().Gossip)
	return g
}

// notify wakes the goroutine that waits on the channel. Calls before it has woken up count as one.
func notify(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}

// RoleChanged makes gossip announce what Config.Role returns now. It does not block.
func (g *Gossip) RoleChanged() { notify(g.metaChanged) }

// Restart makes this instance leave and rejoin, which is necessary when its address has changed. It does not block.
func (g *Gossip) Restart() { notify(g.restartDue) }

// KeysChanged makes gossip use the keys that Config.Keys returns now, in place of the previous ones.
func (g *Gossip) KeysChanged(previous *secure.Keys) {
	keys := g.cfg.Keys()
	replaceKeys(g.keyring, keys.Gossip)
	if keys.SendsPlain != previous.SendsPlain || keys.AcceptsPlain != previous.AcceptsPlain {
		g.Restart() // memberlist can allow or forbid plaintext only when it starts
	}
}

// memberlistConfig returns the configuration for one instance of memberlist.
func (g *Gossip) memberlistConfig(d *delegate, t *transport) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = g.nodeName // The name is new at each start, so the peers do not confuse it with a dead one.
	c.Transport = t
	c.Label = "ilha1." + hex.EncodeToString(g.cfg.Tag[:])

	c.BindPort = int(g.cfg.Port.Addr().Port())
	c.AdvertisePort = c.BindPort

	c.Keyring = g.keyring
	keys := g.cfg.Keys()
	c.GossipVerifyIncoming = !keys.AcceptsPlain
	c.GossipVerifyOutgoing = !keys.SendsPlain

	c.EnableCompression = false         // compression is up to ten times slower, and saves nothing
	c.DeadNodeReclaimTime = time.Second // how long after a member's death the others accept it at another address
	c.DelegateProtocolVersion = metaVersion
	c.DelegateProtocolMin = metaVersion
	c.DelegateProtocolMax = metaVersion

	c.Delegate = d
	c.Events = d
	c.Alive = d
	c.Logger = log.New(debugLog{g.cfg.Log}, "", 0)

	c.TCPTimeout = 5 * time.Second
	c.SuspicionMult = suspicionMult
	c.RetransmitMult = retransmitMult
	c.PushPullInterval = pushPullInterval
	c.GossipInterval = gossipInterval
	return c
}

// Run takes part in gossip until ctx ends, and then announces that this instance is leaving. Call it only
// once.
//
// memberlist cannot change its address, so Run restarts it after [Gossip.Restart]. Peers see this instance leave
// and rejoin.
func (g *Gossip) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := g.runMemberlist(ctx); err != nil {
			return fmt.Errorf("cannot start gossip: %w", err)
		}
	}
	return nil
}

// runMemberlist starts memberlist and runs it until ctx ends or it needs a restart. A memberlist goroutine
// that is waiting for a probe reply may outlive the call by a few seconds.
func (g *Gossip) runMemberlist(ctx context.Context) error {
	open, closeConns := context.WithCancel(context.Background())
	defer closeConns()
	d := &delegate{g}
	g.mu.Lock()
	g.running = d
	g.mu.Unlock()

	m, err := memberlist.Create(g.memberlistConfig(d, &transport{g, open}))
	if err != nil {
		return err
	}

	inner, cancel := context.WithCancel(ctx)
	defer cancel()
	var parts sync.WaitGroup
	parts.Go(func() { g.runJoinLoop(inner, m) })
	if g.cfg.Beacon != nil {
		parts.Go(func() { g.cfg.Beacon(inner) })
	}

	timeout := leaveTimeout
	for inner.Err() == nil {
		select {
		case <-ctx.Done():
		case <-g.restartDue:
			timeout = moveTimeout
			cancel()
		case <-g.metaChanged:
			// Broadcast this instance's new metadata. The tiny timeout keeps UpdateNode from waiting until
			// the broadcast is sent.
			_ = m.UpdateNode(time.Nanosecond)
			timing.Sleep(ctx, gossipInterval) // limits the updates if the role changes often
		}
	}

	closeConns()
	parts.Wait()
	g.announceLeave(m, timeout)
	_ = m.Shutdown() // always returns nil

	g.mu.Lock()
	defer g.mu.Unlock()
	g.running = nil
	for id := range g.members {
		if ctx.Err() == nil { // memberlist starts anew, and will report the members again
			g.removeMember(id, 0)
		}
	}
	return nil
}

// goodbyeSize is the size of the goodbye message, which an instance sends when it ends on purpose: 'B' and its
// id. The message is needed because memberlist reports members that left and members that died in the same
// way.
const goodbyeSize = 1 + len(ID{})

// announceLeave announces to the other instances that this one is leaving.
func (g *Gossip) announceLeave(m *memberlist.Memberlist, timeout time.Duration) {
	members := g.Members()
	if len(members) == 0 {
		return
	}

	bye := append([]byte{'B'}, g.cfg.Instance[:]...)
	for _, p := range members { // If this message is lost, the peer only makes a few needless attempts to rejoin.
		_ = m.SendToAddress(memberlist.Address{Addr: p.gossipAddr.String()}, bye)
	}

	if err := m.Leave(timeout); err != nil {
		g.cfg.Log.Debug().Err(err).Msg("The cache stopped before all instances were notified that it is leaving")
	}
	time.Sleep(pauseAfterLeave)
}

// Members returns the other instances, sorted by their ids.
func (g *Gossip) Members() []Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	byID := func(a, b Member) int { return slices.Compare(a.Instance[:], b.Instance[:]) }
	return slices.SortedFunc(maps.Values(g.members), byID)
}

// replaceKeys replaces the keys in memberlist's key ring. The first one is used for sending.
func replaceKeys(ring *memberlist.Keyring, keys [][]byte) {
	if len(keys) == 0 {
		return
	}

	_ = ring.AddKey(keys[0]) // These calls fail only for a key of another size, or one that is not in the ring.
	_ = ring.UseKey(keys[0])

	// Remove the old keys, last one first. For a key in the middle, RemoveKey would shift the later keys in
	// place, which races with concurrent readers.
	for old := ring.GetKeys(); len(old) > 1; old = ring.GetKeys() {
		_ = ring.RemoveKey(old[len(old)-1])
	}

	for _, k := range keys[1:] {
		_ = ring.AddKey(k)
	}
}

// debugLog writes the log output of memberlist to the log of the instance. It uses the level debug for all of
// it, because memberlist also warns of normal events.
type debugLog struct{ log zerolog.Logger }

// Write writes one line. It never fails.
func (l debugLog) Write(b []byte) (int, error) {
	l.log.Debug().Str("text", escape.Text(strings.TrimSpace(string(b)), "")).Msg("Gossip")
	return len(b), nil
}
