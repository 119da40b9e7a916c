package instance

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/broadcast"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/mcast"
	"github.com/interlok-ha/interlok-ha/internal/vip"
	"github.com/interlok-ha/interlok-ha/listen"
)

// openNetwork opens the sockets for heartbeats and for the replicated cache.
func (n *Node) openNetwork() (err error) {
	s, log := n.s, n.o.Log
	n.noteKeys(s.Keys)
	if len(s.Keys) == 0 {
		log.Warn().Msg("No failover.key: anyone on this network can forge heartbeats and take mastership; make one with: interlok-ha keygen")
	}
	in, out, err := n.newCodecs(s.Keys)
	if err != nil {
		return err
	}
	log.Info().Msg("Creating listener...")
	conn, err := mcast.Open(mcast.Config{
		Group: s.Network.Group, Port: s.Network.Port, Interface: s.Network.Interface,
		Never: floating(s), TTL: s.Network.TTL, RequirePort: len(s.Network.Peers) > 0, Rest: s.Election.Delay / 20, Log: log,
	})
	if err != nil {
		return adviseAnother(err, "failover.port")
	}
	n.conn, n.links = conn, conn
	if n.listen, err = listen.New(listen.Config{Conn: n.conn, Codec: in, Self: n.id, Drop: n.o.Drop, Taken: conn.Wanted, Log: log}); err != nil {
		return err
	}
	log.Info().Msg("Creating broadcaster...")
	if n.broadcast, err = broadcast.New(broadcast.Config{Conn: n.conn, Codec: out, Peers: addresses(s.Network.Peers), IPv6: s.Network.Group.Is6(), Log: log}); err != nil {
		return err
	}
	return n.openCache(n.conn.LocalAddr().Addr())
}

// floating returns the configured floating addresses: IP addresses that move to the master's machine.
func floating(s *config.Settings) (list []netip.Addr) {
	for _, a := range s.Network.Addresses {
		list = append(list, a.Prefix.Addr())
	}
	return list
}

// watchLinks monitors the network interfaces that carry the heartbeats, until ctx ends. When an address
// changes, it makes the cache listen at the new one. It reports link up and link down to the election,
// because a master whose link is down has to yield.
func (n *Node) watchLinks(ctx context.Context) error {
	if n.links == nil {
		return nil
	}
	carrier := true
	var further sync.Map // additional addresses at which the cache accepts connections
	var accepting sync.WaitGroup
	defer accepting.Wait()
	async.Poll(ctx, n.s.Every(), func() bool {
		own, addrs := n.own.Load(), n.links.Addrs()
		n.stuck.Store(own != nil && !slices.Contains(addrs, *own) && !n.moveCache())
		for _, a := range addrs {
			if _, accepts := further.Load(a); accepts || own == nil || a == *n.own.Load() {
				continue
			}
			further.Store(a, true)
			accepting.Go(func() {
				defer further.Delete(a)
				if err := n.cache.AcceptAt(ctx, a); err != nil {
					n.o.Log.Debug().Err(err).Msg("The cache cannot listen at the address of one network interface; trying again")
				}
			})
		}
		if up := n.links.Carrier(); up != carrier {
			carrier = up
			n.o.Log.Info().Bool("up", up).Msg("The carrier of the network interface has changed: the link went up or down")
			_ = n.manager.Tell(election.Carrier{Up: up}) // fails only while this instance stops
		}
		return false
	})
	return nil
}

// moveCache moves the cache's replication listener to the current address of the network interface, and
// reports whether that succeeded. It logs only the first of consecutive failures.
func (n *Node) moveCache() bool {
	to := n.conn.LocalAddr().Addr()
	if err := n.cache.Move(to); err != nil {
		if !n.stuck.Load() {
			n.o.Log.Warn().Err(err).Msg("The network interface has a new address, and the cache cannot listen there yet; trying again")
		}
		return false
	}
	n.own.Store(&to)
	n.o.Log.Info().Stringer("address", n.cache.Addr()).Msg("The cache now listens at the new address of the network interface, because the old one is gone")
	if w, ok := n.work.(*command); ok {
		w.Post(w.retire) // replace the helper process that waits to start COMMAND, because it has inherited the old listener
	}
	_ = n.manager.Tell(election.CacheAt{Addr: n.cache.Addr()}) // fails only while this instance stops
	return true
}

// openFloating prepares the floating IP addresses, if any are configured. A master adds them to its machine
// before its workload starts, and removes them after the workload has ended.
func (n *Node) openFloating() (err error) {
	if len(n.s.Network.Addresses) == 0 || !n.s.Election.Candidate {
		return nil
	}
	over := n.s.Down() / 5 // how long the addresses may stay after this instance has lost the right to work; no other instance becomes master in this time
	if n.s.Network.Interface == "lo" {
		over = max(over, 2*time.Second) // the kernel removes an address up to a second late; on lo it may stay longer, because no other machine uses it
	}
	n.floating, err = vip.New(vip.Config{
		Addresses: n.s.Network.Addresses, Over: over, Log: n.o.Log,
		Until: func() time.Duration { return n.manager.Guard().Until() },
		Failed: func(err error) {
			n.o.Log.Error().Err(err).Msg("A floating address cannot be held; handing mastership over")
			n.giveUp("a floating address cannot be held", election.CauseWorkload)
		},
	})
	if err != nil {
		err = fmt.Errorf("failover.address: %w", err)
	}
	return err
}

// When a peer's heartbeats stop, this instance tries to connect to the peer's cache port. A refusal means
// that the host is up and the peer has stopped. If there is no answer, the network may have failed.

// maxProbes limits the concurrent connection attempts to silent peers. On an overloaded machine all peers
// seem silent, and probing them all at once would add to the load.
const maxProbes = 4

// probes is a limiter for concurrent calls of Node.probe, which checks whether a silent peer is dead.
type probes struct {
	slots  chan struct{}
	silent sync.Map // ids of silent peers that are not probed yet; an id is removed if the peer sends again
}

// run waits for a free slot and then probes a silent peer, unless the peer has sent a heartbeat in the
// meantime. If the peer is the master, run does not wait for a slot.
func (p *probes) run(peer heartbeat.InstanceID, master bool, probe func()) {
	if !master {
		p.slots <- struct{}{}
		defer func() { <-p.slots }()
	}
	if _, silent := p.silent.LoadAndDelete(peer); silent {
		probe()
	}
}

// probe connects to the cache port of a silent peer to find out whether the peer is dead. If the peer has
// crashed, a helper process that outlives it answers on that port and reports the death.
func (n *Node) probe(peer heartbeat.InstanceID, addr netip.AddrPort) {
	c, err := net.DialTimeout("tcp", addr.String(), n.s.Down()/4)
	if errors.Is(err, syscall.ECONNREFUSED) {
		_ = n.manager.Tell(election.Refused{Peer: peer})
	}
	if err != nil {
		return
	}
	defer func() { _ = c.Close() }()
	_ = c.SetReadDeadline(time.Now().Add(n.s.Every())) // a living instance sends nothing here, so do not wait long
	if o, err := cache.ReadObituary(c); err == nil {
		n.died(o)
	}
}

// died reports a peer's death to the election.
func (n *Node) died(o cache.Obituary) { _ = n.manager.Tell(death(o, now())) }

// death converts a report of a peer's death to a message for the election. The second argument is the time at
// which the report arrived.
func death(o cache.Obituary, now time.Duration) election.Died {
	return election.Died{Obituary: heartbeat.Obituary{Instance: heartbeat.InstanceID(o.Instance), Secret: o.Secret}, At: now - o.Age}
}

// watchReload calls reload each time a value is received from Config.Reload, until ctx ends.
func (n *Node) watchReload(ctx context.Context) error {
	for {
		select {
		case _, ok := <-n.o.Reload:
			if !ok {
				return nil
			}
			if err := n.reload(); err != nil {
				n.reloads.failed.Add(1)
				n.o.Log.Error().Err(err).Msg("Not reloaded; the old ones stay in use (cluster keys and API token)")
			} else {
				n.reloads.done.Add(1)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// reload reads the files failover.key.file and failover.admin.token.file again, and uses the new keys and
// token from now on. If one of the files is not valid, nothing changes, and the error says what to correct.
func (n *Node) reload() (err error) {
	hasToken := n.s.TokenFile() != ""
	hasKeys := n.s.KeyFile() != "" || !hasToken
	var keys []config.Secret
	if hasKeys && n.positions() {
		err = errors.New("cannot reload the cluster keys: protocol 3.3 does not use keys")
	} else if hasKeys {
		keys, err = n.s.RereadKeys()
	}
	token := ""
	if hasToken {
		var also error
		token, also = n.s.RereadToken()
		err = errors.Join(err, also)
	}
	if err == nil && hasKeys {
		err = n.useKeys(keys)
	}
	if err == nil && hasToken {
		n.admin.SetToken(token)
		n.o.Log.Info().Str("file", n.s.TokenFile()).Msg("Reloaded the token of the HTTP API")
	}
	return err
}

// useKeys replaces the keys of this instance. It signs heartbeats with the first key, and accepts heartbeats
// that are signed with any of the keys.
func (n *Node) useKeys(keys []config.Secret) error {
	in, out, err := n.newCodecs(keys)
	if err == nil {
		err = n.cache.SetKeys(keysOf[[32]byte](keys))
	}
	if err != nil {
		return err
	}
	n.noteKeys(keys)
	n.listen.SetCodec(in) // the receiver gets the keys first, so that it accepts every key with which the sender signs
	n.broadcast.SetCodec(out)
	n.o.Log.Info().Str("file", n.s.KeyFile()).Int("keys", len(keys)).Hex("signs", out.KeyIDs()[:1]).
		Str("accepts", strings.ReplaceAll(fmt.Sprintf("% x", out.KeyIDs()), " ", ",")).Msg("Reloaded the keys")
	return nil
}

// noteKeys records whether this instance signs its heartbeats, and whether it requires signed heartbeats from
// its peers. An all-zero key means that no signature is used.
func (n *Node) noteKeys(keys []config.Secret) {
	n.authenticated.Store(len(keys) > 0 && !slices.Contains(keys, config.Secret{}))
	n.signs.Store(len(keys) > 0 && keys[0] != config.Secret{})
}

// newCodecs returns a codec for received packets and another for sent packets, because a codec may be used by
// only one goroutine.
func (n *Node) newCodecs(keys []config.Secret) (in, out *heartbeat.Codec, err error) {
	list := keysOf[heartbeat.Key](keys)
	if in, err = heartbeat.NewCodec(n.s.Cluster, n.s.Generation, list...); err == nil {
		out, err = heartbeat.NewCodec(n.s.Cluster, n.s.Generation, list...)
	}
	return in, out, err
}
