package setup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/network/probe"
)

// askTimeout limits the wait for peers, which may be off, or behind a firewall that is not open yet.
const askTimeout = 1500 * time.Millisecond

// secondClusterHint returns the advice on how to set up a second cluster with the given name.
func secondClusterHint(name string) string {
	return "a second cluster on the same machines needs init --port 2720, and --dir " + SystemDir + "/" + name
}

// checkNeighbours looks for conflicts between a machine that is new in the cluster and the instances that already run:
// the cache's port may be taken here, or a peer may have the same name or another key. A peer that does not answer is
// no error. first is true for init.
func (m *Machine) checkNeighbours(ctx context.Context, first bool) error {
	s := m.loaded
	socket, err := net.Listen("tcp", fmt.Sprint(":", s.Cache.Bind.Port()))
	if err == nil {
		_ = socket.Close()
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		const taken = "another instance or program on this machine has TCP port %d"
		if m.Starts {
			return conflict("stop it, or give init another --port", taken, s.Cache.Bind.Port())
		}
		m.note(taken+"; %s", s.Cache.Bind.Port(), secondClusterHint(s.Cluster))
	}

	return m.checkAnswers(m.askPeers(ctx), first)
}

// askPeers queries the instances on the other machines.
func (m *Machine) askPeers(ctx context.Context) []peerAnswer {
	s := m.loaded
	var keys probe.Keys
	for _, k := range keysOf(m.plan.Key) {
		keys = append(keys, k)
	}
	if len(keys) == 0 {
		return nil // Write reports what is wrong with the key, and names its file
	}

	own := ListedAddress(ctx, s)
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	answers := make([]peerAnswer, len(m.otherAddresses))
	var wg sync.WaitGroup
	for i, a := range m.otherAddresses {
		wg.Go(func() {
			report, err := probe.Ask(ctx, own, netip.AddrPortFrom(a, s.Network.Port), keys, probe.Query{})
			answers[i] = peerAnswer{from: a, name: report.Name, founded: report.Founded, err: err}
		})
	}
	wg.Wait()
	return answers
}

// peerAnswer is the reply of a peer to a query with the key of the plan.
type peerAnswer struct {
	from    netip.Addr
	name    string
	founded bool
	err     error
}

// checkAnswers examines the answers of the peers to a new machine. It refuses a name that a peer already has. If a peer
// has another key, init is refused, for which first is true. join is refused only if a quorum of peers has another key,
// and otherwise gets a note.
func (m *Machine) checkAnswers(answers []peerAnswer, first bool) error {
	var strangers []netip.Addr
	for _, a := range answers {
		switch {
		case errors.Is(a.err, probe.ErrOtherKey):
			strangers = append(strangers, a.from)
		case a.err == nil && a.name == m.loaded.Name:
			return conflict("give this machine another host name, or add --name",
				"the instance on %v already has the name %s", a.from, a.name)
		}
	}

	if len(strangers) == 0 {
		return nil
	}

	printToken := m.target().Print(shell.Interlok("init"))
	switch {
	case first:
		return conflict("init runs on one machine only: run join here, with the token that "+printToken+
			" prints there; "+secondClusterHint(m.loaded.Cluster), "an instance with another key already runs on %v",
			strangers[0])
	case len(strangers) >= m.loaded.Election.Quorum:
		return conflict(printToken+", without flags, prints today's token on a machine of the cluster",
			"the instances on %v have another key than the token", strangers)
	default:
		m.note("the instance on %v has another key than the token: either init ran there too, or the key "+
			"has changed, and %s prints today's token there", strangers[0], printToken)
	}
	return nil
}
