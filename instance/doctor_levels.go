package instance

import (
	"context"
	"crypto/rand"
	"errors"
	"net/netip"
	"slices"
	"sync"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/endpoint"
	"github.com/interlok-ha/interlok-ha/instance/internal/protocol"
	"github.com/interlok-ha/interlok-ha/internal/network/mcast"
	"github.com/interlok-ha/interlok-ha/listen"
)

// CheckReleases is called by the command interlok-ha, and programs do not need it. It returns, by the names of the
// peers, the errors with which [Node.Run] would refuse to start beside them. It asks the peers whose caches have the
// given addresses. Without failover.peers, it finds the addresses in the heartbeats of the multicast group. A silent
// peer gives no error.
func CheckReleases(ctx context.Context, s *config.Settings, caches []netip.AddrPort) map[string]error {
	if s.Design == config.Design33 {
		return nil
	}
	if len(s.Network.Peers) == 0 {
		caches = cachesInGroup(ctx, s)
	}
	if len(caches) == 0 {
		return nil
	}

	// This cache only makes the connections. It has no directory, and never runs.
	anywhere := netip.IPv4Unspecified()
	if caches[0].Addr().Is6() {
		anywhere = netip.IPv6Unspecified()
	}
	asker, err := cache.Open(cache.Config{
		Cluster: s.Cluster,
		Name:    s.Name,
		Bind:    netip.AddrPortFrom(anywhere, 0),
		Keys:    cacheKeys(s.Keys),
	})
	if err != nil {
		return nil
	}
	defer asker.Close()

	var mu sync.Mutex // mu guards refused.
	refused := map[string]error{}
	var asking sync.WaitGroup
	for _, at := range caches {
		asking.Go(func() {
			// The instance of this machine is no peer, because the restart replaces it.
			a := askPeerAt(ctx, asker.Internal(), at)
			if err := a.Levels().Check(a.Instance); err != nil && a.Instance != s.Name {
				mu.Lock()
				defer mu.Unlock()
				refused[a.Instance] = err
			}
		})
	}
	asking.Wait()
	return refused
}

// cachesInGroup listens to the multicast group for two heartbeats, and returns the addresses of the senders' caches.
// It sends nothing, and leaves the port to an instance that runs here. If it cannot listen, it returns no address.
func cachesInGroup(ctx context.Context, s *config.Settings) (caches []netip.AddrPort) {
	conn, err := mcast.Open(mcast.Config{
		Group:     s.Network.Group,
		Port:      s.Network.Port,
		Interface: s.Network.Interface,
		Never:     endpoint.Floating(s),
		LeavePort: true,
	})
	if err != nil {
		return nil
	}
	defer conn.Close()

	cfg := listen.Config{Conn: conn}
	_, _ = rand.Read(cfg.Self[:]) // never fails
	var codecErr error
	cfg.Codec, _, codecErr = protocol.NewCodecs(s, s.Keys)
	listener, err := listen.New(cfg)
	if errors.Join(codecErr, err) != nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, 2*s.Every())
	defer cancel()
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { _ = listener.Run(ctx) }) // A failure is like silence.

	for {
		select {
		case r := <-listener.Packets():
			if at := r.Packet.Cache; at.IsValid() && !slices.Contains(caches, at) {
				caches = append(caches, at)
			}
		case <-ctx.Done():
			return caches
		}
	}
}
