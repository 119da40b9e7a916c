package instance

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/broadcast"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/election/position"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/mcast"
	"github.com/interlok-ha/interlok-ha/internal/tcp"
	"github.com/interlok-ha/interlok-ha/listen"
)

// Protocol 3.3 holds no elections. Instances announce themselves with packets called pings, and each slave
// has a position in the line of succession. When the master is gone, the slave at position 1 takes over.

// positions reports whether this instance uses protocol 3.3, which orders the slaves by position instead of
// holding elections.
func (n *Node) positions() bool { return n.s.Design == config.Design33 }

// openPings opens the sockets for the pings of protocol 3.3, and for the replicated cache.
func (n *Node) openPings() error {
	p, log := n.s.Ping, n.o.Log
	log.Info().Msg("Starting Interlok instance in failover mode as a slave.")
	if place := n.s.Election.Position; place > 0 {
		log.Info().Msgf("Slave position %d", place)
	} else {
		log.Info().Msg("No slave position has been set, one will be allocated.")
	}
	log.Warn().Msg("The 3.3 design has no key: anyone on this network can forge pings and take mastership, and reach the cache")
	open := n.openGroup
	if p.Mode == config.SocketTCP {
		open = n.openDirect
	}
	host, own, err := open()
	if err != nil {
		return err
	}
	in, err := heartbeat.NewPingCodec(host, p.TCPPort)
	if err != nil {
		return fmt.Errorf("failover.tcp.host: %w", err)
	}
	out := *in // a copy for the sender, because a codec may be used by only one goroutine
	n.address = out.Name()
	if n.listen, err = listen.New(listen.Config{Conn: pingChecker{n.conn, n}, Codec: in, Self: n.id, Drop: n.o.Drop, Log: log}); err != nil {
		return err
	}
	if n.broadcast, err = broadcast.New(broadcast.Config{Conn: n.conn, Codec: &out, Log: log}); err != nil {
		return err
	}
	err = n.openCache(own)
	n.cacheEpochs = newCacheEpochs(n.cache, n.s.Every())
	return err
}

// pingChecker wraps a connection to detect malformed pings. Such a ping may come from a master, so the state
// machine is notified and delays a takeover.
type pingChecker struct {
	wire
	n *Node
}

// Run receives packets until ctx ends, and passes each to fn.
func (c pingChecker) Run(ctx context.Context, fn func([]byte, netip.AddrPort, bool)) error {
	return c.wire.Run(ctx, func(b []byte, from netip.AddrPort, multicast bool) {
		fn(b, from, multicast)
		if malformedPing(b) {
			_ = c.n.manager.Tell(election.Received{From: from}) // fails only while this instance stops
		}
	})
}

// malformedPing reports whether b is binary data that cannot be decoded as a ping. Data without a zero byte
// is ignored, because health checks and browsers send plain text to this port.
func malformedPing(b []byte) bool {
	return bytes.IndexByte(b, 0) >= 0 && new(heartbeat.Ping).UnmarshalBinary(b) != nil
}

// openGroup opens the multicast socket for pings. It returns the host name that this instance sends in its
// pings, and the address of the network interface that it uses.
func (n *Node) openGroup() (host string, own netip.Addr, err error) {
	p := n.s.Ping
	conn, err := mcast.Open(mcast.Config{
		Group: p.Group, Port: p.Port, Interface: n.s.Network.Interface, TTL: n.s.Network.TTL, Never: floating(n.s),
		LeavePort: true, // lets a Java instance on this host use the same port
		Log:       n.o.Log,
	})
	if err != nil {
		return "", netip.Addr{}, err
	}
	n.conn, n.links, n.card = conn, conn, n.s.Network.Interface // if this setting is empty, the system's routes choose the interface
	own = conn.LocalAddr().Addr()
	return cmp.Or(p.TCPHost, own.WithZone("").String()), own, nil
}

// openDirect opens the TCP port for pings. Like openGroup, it returns the host name for pings and the address
// of the network interface.
func (n *Node) openDirect() (host string, own netip.Addr, err error) {
	p, bind := n.s.Ping, netip.IPv4Unspecified()
	literal, _ := netip.ParseAddr(p.TCPHost) // the zero value if TCPHost is a name
	literal = literal.Unmap()
	if card, _ := mcast.CardOf(literal); n.s.Network.Interface == "" && card != "" {
		own, bind, n.card = literal, literal, card
	} else { // find the interface by the route to a multicast group; any group has the same route
		ifi, chooseErr := mcast.Choose(n.s.Cache.Group, n.s.Cache.Port, mcast.Names(n.s.Network.Interface)[0], floating(n.s)...)
		if chooseErr != nil {
			return "", own, fmt.Errorf("%w; name an interface with failover.interface, or an address of this host with failover.tcp.host", chooseErr)
		}
		own, n.card = ifi.Addr, ifi.Name
		if n.s.Network.Interface != "" {
			bind = own
		}
	}
	host = cmp.Or(p.TCPHost, own.WithZone("").String())
	peers := addresses(p.TCPPeers)
	conn, err := tcp.Open(tcp.Config{
		Listen: netip.AddrPortFrom(bind, p.TCPPort), Size: heartbeat.PingSize,
		Self: addresses([]config.Peer{{Host: host, Port: p.TCPPort}})[0], Peers: peers,
		Timeout: min(time.Second, p.Interval), Log: n.o.Log,
	})
	if err != nil {
		return "", own, adviseAnother(err, "failover.tcp.port")
	}
	n.conn, n.direct = conn, conn
	n.o.Log.Info().Stringer("address", conn.LocalAddr()).Strs("peers", peers).Msg("Pings go by TCP")
	return host, own, nil
}

// addresses returns each peer as text in the form host:port.
func addresses(peers []config.Peer) []string {
	list := make([]string, len(peers))
	for i, p := range peers {
		list[i] = net.JoinHostPort(p.Host, strconv.Itoa(int(p.Port)))
	}
	return list
}

// newPositions returns a constructor for the state machine that replaces the election in protocol 3.3.
func (n *Node) newPositions(saved election.State) func(time.Duration) (failover.Machine, error) {
	return func(now time.Duration) (failover.Machine, error) {
		return position.New(position.Config{
			Self: n.id, Name: n.address, Position: uint16(n.s.Election.Position),
			Interval: n.s.Ping.Interval, Timeout: n.s.Ping.Timeout, Candidate: n.s.Election.Candidate,
		}, saved, now)
	}
}

// learn starts sending TCP pings to a peer that has joined, and stops sending them to one that has left.
func (n *Node) learn(e election.Event) {
	switch {
	case n.direct == nil:
	case e.Type == election.EventPeerJoined:
		n.direct.Learn(e.Peer, e.Name)
	case e.Type == election.EventPeerLeft:
		n.direct.Forget(e.Peer)
	}
}

// all returns this instance, followed by its peers.
func (n *Node) all(v election.View) []election.PeerView {
	return append([]election.PeerView{{State: v.State, Position: v.Position, Name: n.s.Name, ID: n.id}}, v.Peers...)
}

// promotionOrder returns the slaves that have a position, in the order in which they would become master.
func (n *Node) promotionOrder(v election.View) []admin.Place {
	var line []admin.Place
	for _, p := range n.all(v) {
		if p.Position > 0 && !roles.IsMaster(p.State) {
			line = append(line, admin.Place{Position: p.Position, Name: p.Name, ID: p.ID.String()})
		}
	}
	slices.SortStableFunc(line, func(a, b admin.Place) int { return cmp.Compare(a.Position, b.Position) })
	return line
}

// report periodically logs which instances exist, until ctx ends. The lines have the level trace, and the
// same text as those of a Java instance.
func (n *Node) report(ctx context.Context) error {
	if !n.positions() || !n.o.Log.Trace().Enabled() {
		return nil
	}
	return n.watchElection(ctx, min(position.JavaMonitor, 2*n.s.Ping.Interval), func(v election.View) { n.trace(n.o.Log, v) })
}

func (n *Node) trace(log zerolog.Logger, v election.View) {
	master, self, others := "none", "", []string{"Other online slave instances:"}
	for _, p := range n.all(v) {
		kind := "Slave"
		if roles.IsMaster(p.State) {
			kind = "Master"
		}
		line := fmt.Sprintf("[ID: %s --Type: %s -- Slave position: %d -- Last Contact: %s]",
			p.ID.UUID(), kind, p.Position, time.Now().Add(-p.Age).Format(time.TimeOnly))
		if p.ID == n.id {
			self = line
		}
		if p.ID == v.Follow.Instance || p.ID == n.id && roles.IsMaster(v.State) {
			master = line
		} else if p.ID != n.id && !roles.IsMaster(p.State) {
			others = append(others, line)
		}
	}
	log.Trace().Msg("My instance: " + self)
	log.Trace().Msg("Current master instance: " + master)
	log.Trace().Msg(strings.Join(others, " "))
}

// describe returns the facts that come from the protocol in use.
func (n *Node) describe(v election.View) diagnose.Protocol {
	if !n.positions() {
		return diagnose.Protocol{
			Checks:  diagnose.ElectionChecks,
			Address: n.conn.LocalAddr().String(),
			Timing:  admin.Settings{DelayMs: n.s.Election.Delay.Milliseconds(), Retries: n.s.Election.Retries},
		}
	}
	ping := n.s.Ping
	return diagnose.Protocol{
		Checks:         diagnose.PositionChecks,
		Address:        n.address,
		Timing:         admin.Settings{DelayMs: ping.Interval.Milliseconds(), TimeoutMs: ping.Timeout.Milliseconds()},
		PromotionOrder: n.promotionOrder(v),
		ByTCP:          n.direct != nil,
		Strangers:      n.cacheEpochs.strangers(v.Peers),
	}
}
