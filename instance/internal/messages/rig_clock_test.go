package messages

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/profile"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
)

// clocked is a master with a profile, inside a bubble of package synctest. The test plays the service. All that it does
// happens in the middle of a second, so nothing ends at the border between two minutes.
type clocked struct {
	*API
	t       *testing.T
	cache   *cache.Cache
	engine  *runs.Engine
	profile *profile.Profile
	session *ledger.Session
	began   time.Time
	// deliveries is the number of the last delivery.
	deliveries uint64

	mu sync.Mutex // guards the fields below
	// termEnds has the end of each past term. The first has the epoch 1.
	termEnds []time.Time
	counted  []meter.Run
}

func newClocked(t *testing.T) *clocked {
	time.Sleep(500 * time.Millisecond)
	m := &clocked{t: t, began: time.Now()}
	host := cachetest.NewFabric(1).Host("a")

	var err error
	m.cache, err = cache.Open(cache.Config{
		Cluster: "test",
		Name:    "a",
		Bind:    netip.AddrPortFrom(host.Addr(), 4448),
		Network: host,
		Format:  mirror.Format(),
		Now:     func() time.Duration { return time.Since(m.began) },

		Dir:             t.TempDir(),
		CommitsInMemory: true,
	})
	check(t, err)
	hooks, err := mirror.New(mirror.Config{Cache: m.cache, Instance: "a"})
	check(t, err)

	records := hooks.Deliveries().(ledger.Keeper).Ledger()
	records.SetCounter(m)
	records.SetTermEnds(m.endOfTerm)
	m.engine = runs.New(runs.Config{
		Cache:    m.cache.Internal(),
		Entries:  defaultCache(m.cache),
		Instance: "a",
		Counter:  m,
		TermEnds: m.endOfTerm,
		Master:   func() bool { return true },
		Other:    func() string { return "" },
	})
	m.profile = profile.Open(profile.Config{Dir: t.TempDir(), Peers: noPeers{}, Running: func(visit meter.Visitor) {
		records.VisitRunning(visit)
		m.engine.VisitRunning(visit)
	}})

	board := new(notices.Board)
	m.API, err = newAPI(m.engine, Config{
		Cache:           m.cache.Internal(),
		Mirror:          hooks,
		Ledger:          records,
		Status:          func() admin.Status { return admin.Status{} },
		TrustedSince:    func() uint64 { return 0 },
		Notices:         board,
		MasterConsumers: board.Consumers,
		TermEnds:        m.endOfTerm,
	})
	check(t, err)

	t.Cleanup(func() {
		m.engine.End()
		check(t, m.cache.Close())
		time.Sleep(time.Minute) // The engine's timers run out.
	})
	m.lead()
	return m
}

type noPeers struct{}

func (noPeers) Ask(context.Context, cachetypes.Question) <-chan cachetypes.Answer {
	answers := make(chan cachetypes.Answer)
	close(answers)
	return answers
}

func (noPeers) AskAt(context.Context, netip.AddrPort, cachetypes.Question) ([]byte, error) {
	return nil, cache.ErrNotMaster
}

// Count passes a run to the profile, and keeps it with the time of its end.
func (m *clocked) Count(run meter.Run) {
	m.profile.Count(run)
	if run.EndedAt.IsZero() {
		run.EndedAt = time.Now()
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.counted = append(m.counted, run)
}

func (m *clocked) Skip(meter.Name) {}

func (m *clocked) endOfTerm(_ string, epoch uint64) codec.TermEnd {
	m.mu.Lock()
	defer m.mu.Unlock()
	if epoch == 0 || int(epoch) > len(m.termEnds) {
		return codec.TermEnd{}
	}
	return codec.TermEnd{At: m.termEnds[epoch-1], IsLatest: int(epoch) == len(m.termEnds)}
}

// lead begins the next term.
func (m *clocked) lead() {
	check(m.t, m.cache.Promote(cache.Reign{Epoch: uint64(len(m.termEnds)) + 1, Instance: m.cache.Instance()}))
	m.cfg.Mirror.Reset()
	m.engine.Open()
	m.session = m.cfg.Ledger.NewSession()
	synctest.Wait()
}

// killMaster ends the term, and begins the next one after a gap.
func (m *clocked) killMaster(gap time.Duration) {
	m.cfg.Ledger.End()
	m.engine.End()
	m.cache.Release()
	m.mu.Lock()
	m.termEnds = append(m.termEnds, time.Now())
	m.mu.Unlock()

	m.pass(gap)
	m.lead()
}

// killService ends the attempts of all messages, as the death of their program does.
func (m *clocked) killService() {
	m.session.Close()
	m.session = m.cfg.Ledger.NewSession()
}

// pass lets whole seconds go by, and collects the figures in each as an instance does.
func (m *clocked) pass(d time.Duration) {
	for range d / time.Second {
		time.Sleep(500 * time.Millisecond)
		m.profile.PassOn(m.t.Context())
		time.Sleep(500 * time.Millisecond)
	}
	synctest.Wait()
}

func (m *clocked) call(c call.Call) ledger.Answer {
	m.t.Helper()
	answer, err := m.session.Call(c)
	check(m.t, err)
	return answer
}

// begin begins an attempt of an order. It returns the number of the delivery, or 0 if the order has ended.
func (m *clocked) begin(id string) uint64 {
	m.deliveries++
	if m.call(&call.Begin{Delivery: m.deliveries, Workflow: "orders", Message: id}).State != "" {
		return 0
	}
	return m.deliveries
}

// effect runs an effect that takes the given time.
func (m *clocked) effect(delivery uint64, name, id string, took time.Duration, outcome call.Outcome) {
	m.call(&call.Effect{Delivery: delivery, Name: name, ID: id})
	m.pass(took)
	m.call(&call.EffectEnd{Delivery: delivery, Name: name, ID: id, Outcome: outcome, Took: took, Error: "down"})
}

// attempt runs an attempt of an order whose only effect, ship, takes the given time.
func (m *clocked) attempt(id string, took time.Duration, outcome call.Outcome) {
	delivery := m.begin(id)
	m.effect(delivery, "ship", "", took, outcome)
	m.call(&call.End{Delivery: delivery, Outcome: outcome, Took: took, Error: "down"})
}

func (m *clocked) list(q admin.MessageQuery) admin.MessagePage {
	q.Limit = 1000
	return m.List(m.t.Context(), q)
}

// wantIDs checks the ids that a query selects, in any order.
func (m *clocked) wantIDs(q admin.MessageQuery, want ...string) admin.MessagePage {
	m.t.Helper()
	p := m.list(q)
	if got := slices.Sorted(slices.Values(keysOf(p.Messages))); !slices.Equal(got, want) || p.Matches != len(want) {
		m.t.Fatalf("%+v lists %q of %d matches, want %q", q, got, p.Matches, want)
	}
	return p
}

func (m *clocked) report() admin.Profile {
	return m.profile.Report(m.t.Context(), m.began, func() time.Time { return m.began })
}
