package profile

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

var (
	orders = meter.OfWorkflow("orders")
	charge = meter.OfStep("orders", "charge", admin.StepProducer)
)

func succeeded(n meter.Name, took time.Duration) meter.Run { return meter.Run{Name: n, Took: took} }

func failed(n meter.Name, took time.Duration) meter.Run {
	return meter.Run{Name: n, Took: took, HasFailed: true}
}

// network connects the profiles of a test. Its methods run inside a bubble of package synctest.
type network struct {
	t         *testing.T
	questions atomic.Int32
	isDown    atomic.Bool // questions fail, although gossip has not noticed that

	mu      sync.Mutex // guards members
	members map[netip.AddrPort]*member
}

// member is one process of an instance.
type member struct {
	*Profile
	network *network
	addr    netip.AddrPort
	stop    func()
}

func newNetwork(t *testing.T) *network { return &network{t: t, members: map[netip.AddrPort]*member{}} }

// start runs a process with the given folder.
func (n *network) start(port uint16, dir string) *member {
	m := &member{network: n, addr: netip.AddrPortFrom(netip.IPv6Loopback(), port)}
	m.Profile = Open(Config{Dir: dir, Peers: m, Running: func(meter.Visitor) {}})

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = m.Run(ctx) }) // Run never fails.
	m.stop = func() {
		m.disconnect()
		cancel()
		running.Wait()
	}
	n.t.Cleanup(m.stop)

	m.connect()
	return m
}

func (m *member) connect() {
	m.network.mu.Lock()
	defer m.network.mu.Unlock()
	for _, other := range m.network.members {
		other.NotePeer(m.id(), m.addr)
		m.NotePeer(other.id(), other.addr)
	}
	m.network.members[m.addr] = m
}

func (m *member) disconnect() {
	m.network.mu.Lock()
	defer m.network.mu.Unlock()
	delete(m.network.members, m.addr)
	for _, other := range m.network.members {
		other.NotePeerGone(m.id())
		m.NotePeerGone(other.id())
	}
}

func (m *member) id() cachetypes.InstanceID { return cachetypes.InstanceID{byte(m.addr.Port())} }

// peers returns the other members, or none if this one is disconnected.
func (m *member) peers() map[netip.AddrPort]*member {
	m.network.mu.Lock()
	defer m.network.mu.Unlock()

	all := map[netip.AddrPort]*member{}
	for addr, other := range m.network.members {
		if other != m && m.network.members[m.addr] == m {
			all[addr] = other
		}
	}
	return all
}

func (m *member) AskAt(_ context.Context, at netip.AddrPort, q cachetypes.Question) ([]byte, error) {
	m.network.questions.Add(1)
	if peer := m.peers()[at]; peer != nil && !m.network.isDown.Load() {
		return peer.Answer(m.addr, q), nil
	}
	return nil, errors.New("no route")
}

func (m *member) Ask(ctx context.Context, q cachetypes.Question) <-chan cachetypes.Answer {
	peers := m.peers()
	answers := make(chan cachetypes.Answer, len(peers))
	for addr := range peers {
		if b, err := m.AskAt(ctx, addr, q); err == nil {
			answers <- cachetypes.Answer{From: addr, Body: b}
		}
	}
	close(answers)
	return answers
}

// deliver counts orders that have taken a millisecond each.
func (m *member) deliver(count int) {
	for range count {
		m.Count(succeeded(orders, time.Millisecond))
	}
}

// wantRuns checks the orders of the last week in the member's own copy, without a request to its peers.
func (m *member) wantRuns(want uint64) {
	m.network.t.Helper()
	if got := rowOf(m.ownReport(), orders).Runs; got != want {
		m.network.t.Errorf("the copy at port %d has %d runs, want %d", m.addr.Port(), got, want)
	}
}

// rowOf returns the row with this name, or an empty one.
func rowOf(p admin.Profile, name meter.Name) admin.ProfileRow {
	for _, r := range p.Rows() {
		if (meter.Name{Workflow: r.Workflow, Step: r.Step, Kind: r.Kind}) == name {
			return r
		}
	}
	return admin.ProfileRow{}
}

// ownReport returns all figures that the instance has, without requesting any from its peers.
func (p *Profile) ownReport() admin.Profile {
	return p.sum(time.Time{}, time.Now(), []index{p.ownIndex(true)})
}
