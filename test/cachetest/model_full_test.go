package cachetest

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// This part of the model plays histories on caches that are full by bytes. Its invariant is that a copy keeps every
// entry when its file is reopened with unchanged settings, or when it is promoted while it is in sync.
//
// A message has the form "ID:BODY", and may end in "+DETAILS", which use spare memory.

// The lowest bits of a seed select the kind of cluster, so that a few seeds cover each kind.
const (
	seedHasArchive = 1 << iota
	seedHasMaps
	seedHasSmallWitness
)

// fullHistory is a cluster of three instances, and the source of its random steps.
type fullHistory struct {
	t      *testing.T
	kind   string // the name of the subtest of TestModel
	seed   uint64
	rng    *rand.Rand
	fabric *Fabric
	count  map[string]int // It says how often each kind of event has happened.

	copies   []*fullCopy
	master   *fullCopy
	term     cache.Reign
	orders   int      // So many orders have begun.
	inFlight []string // These orders have not ended.
}

// fullCopy is one machine, and its present process.
type fullCopy struct {
	*cache.Cache
	cfg     cache.Config
	named   *cache.Named
	amender cachetypes.Amender
	stop    func()
}

// playFullHistory plays the history of a seed in a synctest bubble, and returns how often each event has happened.
func playFullHistory(t *testing.T, seed uint64) map[string]int {
	h := &fullHistory{
		t:      t,
		kind:   "full",
		seed:   seed,
		rng:    rand.New(rand.NewPCG(seed, 0xf011)),
		fabric: NewFabric(seed),
		count:  map[string]int{},
	}
	defer h.close()

	for _, name := range []string{"a", "b", "c"} {
		c := &fullCopy{cfg: h.configOf(name)}
		h.start(c)
		h.copies = append(h.copies, c)
	}
	h.elect(h.copies[0])
	for h.master.Status().Counters.Evictions == 0 {
		h.work(50)
	}

	steps := []func(){h.replaceDisk, h.pullFromPeer, h.restartAll, h.promoteEach, h.diverge}
	for _, n := range h.rng.Perm(len(steps)) {
		steps[n]()
		h.work(h.rng.IntN(150))
	}

	h.promoteEach()
	h.restartAll()
	return h.count
}

func (h *fullHistory) failf(format string, a ...any) {
	h.t.Helper()
	h.t.Fatalf("%s\nreplay: go test ./test/cachetest -run TestModel/%s -schedules 1 -seed %d",
		fmt.Sprintf(format, a...), h.kind, h.seed)
}

func (h *fullHistory) must(err error) {
	h.t.Helper()
	if err != nil {
		h.failf("%v", err)
	}
}

// idOfOrder returns the id in a message, and nil for any other value.
func idOfOrder(value []byte) []byte {
	if id, _, found := bytes.Cut(value, []byte(":")); found {
		return id
	}
	return nil
}

// orderStripper removes the details of an order, which follow a plus sign.
type orderStripper struct{}

func (orderStripper) DetailSize(value []byte) int {
	_, details, _ := bytes.Cut(value, []byte("+"))
	return len(details)
}

func (orderStripper) WithoutDetails(value []byte, _ func(string) bool) []byte {
	stripped, _, _ := bytes.Cut(value, []byte("+"))
	return stripped
}

// orderFormat describes the orders of a fullHistory.
var orderFormat = cache.Format{
	ID: idOfOrder,
	WorkflowOf: func(value []byte) []byte {
		if idOfOrder(value) == nil {
			return nil
		}
		return []byte("orders")
	},
	Strip: orderStripper{},
	Summarize: func(value []byte) (archive.Item, bool) {
		hash := archive.HashOf(string(idOfOrder(value)), "")
		return archive.Item{Workflow: "orders", Hash: hash, Outcome: []byte(":done")}, true
	},
}

func (h *fullHistory) configOf(name string) cache.Config {
	began := time.Now()
	cfg := cache.Config{
		Cluster:   "lab",
		Name:      name,
		Dir:       disks(h.t),
		Caches:    []cache.Spec{{Name: cache.DefaultName, Eternal: true}},
		MaxBytes:  16 << 20,
		RingBytes: 4 << 20,
		Now:       func() time.Duration { return time.Since(began) },
		Format:    orderFormat,
	}

	if h.seed&seedHasMaps != 0 {
		cfg.Maps = &cache.Maps{Reserve: true, Evict: true}
	}
	if h.seed&seedHasSmallWitness != 0 {
		cfg.Follower = name == "c"
		if !cfg.Follower {
			cfg.MaxBytes = 18 << 20
		}
	}
	return cfg
}

// start starts a new process on a machine.
func (h *fullHistory) start(c *fullCopy) {
	host := h.fabric.Host(c.cfg.Name)
	c.cfg.Network = host
	c.cfg.Bind = netip.AddrPortFrom(host.Addr(), Port)

	var err error
	c.Cache, err = cache.Open(c.cfg)
	h.must(err)
	c.named, err = c.Named(cache.DefaultName)
	h.must(err)

	c.amender = c.named.Amender()

	running, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := c.Run(running); err != nil {
			h.t.Errorf("running %s: %v", c.cfg.Name, err)
		}
	}()
	c.stop = func() {
		cancel()
		<-done
		h.fabric.Kill(c.cfg.Name)
	}
	synctest.Wait()
}

func (h *fullHistory) close() {
	h.fabric.HealAll()
	for _, c := range h.copies {
		c.stop()
	}
	time.Sleep(10 * time.Second) // The last probes of memberlist need this simulated time to end.
}

// elect makes a copy the master of all others.
func (h *fullHistory) elect(c *fullCopy) {
	h.master = c
	h.term = cache.Reign{Epoch: h.term.Epoch + 1, Instance: c.Instance()}
	h.must(c.Promote(h.term))

	for _, other := range h.copies {
		other.Follow(h.term, c.Addr())
	}
	h.settle()
}

// settle waits until the master has enforced its limits, and all copies have its log.
func (h *fullHistory) settle() {
	lags := func(c *fullCopy) bool { return c.Pos() != h.master.Pos() || !c.Internal().CaughtUp() }
	for range 30 {
		time.Sleep(time.Second)
		synctest.Wait()
		if !slices.ContainsFunc(h.copies, lags) {
			return
		}
	}
	h.failf("some copy has not reached %v after 30 s", h.master.Pos())
}

// successor returns a random slave that may become master.
func (h *fullHistory) successor() *fullCopy {
	for {
		if c := h.copies[h.rng.IntN(len(h.copies))]; c != h.master && !c.cfg.Follower {
			return c
		}
	}
}

// work makes random writes. Their values grow and shrink, so that entries have unused capacity.
func (h *fullHistory) work(writes int) {
	if h.seed&seedHasArchive != 0 {
		h.must(h.master.Internal().Archive().Promise("orders", time.Hour, 0))
	}

	for range writes {
		switch n := h.rng.IntN(10); {
		case len(h.inFlight) < 40:
			h.orders++
			id := fmt.Sprint("o-", h.orders)
			h.inFlight = append(h.inFlight, id)
			h.write(id, h.failedOrder(id), true)
		case n < 3:
			id := h.inFlight[h.rng.IntN(len(h.inFlight))]
			h.write(id, h.failedOrder(id), true)
		case n < 5:
			h.write(fmt.Sprint("plain-", h.rng.IntN(20)), h.padded(""), false)
		case n < 6:
			h.amendOrder()
		default:
			at := h.rng.IntN(len(h.inFlight))
			h.write(h.inFlight[at], h.padded(h.inFlight[at]+":"), false)
			h.inFlight = slices.Delete(h.inFlight, at, at+1)
		}
		time.Sleep(time.Millisecond)
	}
}

// padded returns a value of a random size that begins with prefix.
func (h *fullHistory) padded(prefix string) []byte {
	value := make([]byte, 12<<10+h.rng.IntN(32<<10))
	copy(value, prefix)
	return value
}

// failedOrder returns a message with details.
func (h *fullHistory) failedOrder(id string) []byte {
	return append(h.padded(id+":"), h.padded("+")...)
}

func (h *fullHistory) write(key string, value []byte, inFlight bool) {
	_, err := h.master.named.Write(h.t.Context(), key, value, inFlight)
	h.must(err)
}

// amendOrder lets a random order grow a little.
func (h *fullHistory) amendOrder() {
	id := fmt.Sprint("o-", 1+h.rng.IntN(h.orders))
	e, _ := h.master.named.PeekMessage(id)
	value := e.Value
	if h.master.amender.Amend(id, append(value, make([]byte, 1<<10)...)) {
		h.count["full caches: amendments"]++
	}
}

// replaceDisk makes a slave fetch a snapshot, and then promotes it. Its entries have no unused capacity.
func (h *fullHistory) replaceDisk() {
	c := h.successor()
	c.stop()
	h.must(os.Remove(filepath.Join(c.cfg.Dir, "cache.copy")))

	h.start(c)
	c.Follow(h.term, h.master.Addr())
	h.work(20)
	h.count["full caches: snapshots"] += int(h.master.Status().Counters.Snapshots)
	h.promote(c)
}

// pullFromPeer cuts a slave from the master, so that it gets some records from the third instance.
func (h *fullHistory) pullFromPeer() {
	for _, c := range h.copies {
		for _, peer := range h.copies {
			if peer != c {
				c.Internal().Expect(peer.Instance(), peer.Addr())
			}
		}
	}
	h.settle()

	c := h.successor()
	h.fabric.sever(c.cfg.Name, h.master.cfg.Name)
	if awaitPull(c.Cache, func() { h.work(4) }) {
		h.count["full caches: pulls"]++
	}
	h.fabric.HealAll()
	h.settle()
}

// diverge lets the master write entries that its successor lacks.
func (h *fullHistory) diverge() {
	h.settle()
	for _, c := range h.copies {
		if c != h.master {
			c.Release()
		}
	}

	h.work(10)
	h.elect(h.successor())
	h.count["full caches: diverged entries"] += len(h.master.named.Orphans())
}

// promoteEach checks the promotion of each candidate.
func (h *fullHistory) promoteEach() {
	for _, n := range h.rng.Perm(len(h.copies)) {
		if c := h.copies[n]; c != h.master && !c.cfg.Follower {
			h.promote(c)
		}
	}
}

// promote checks that a copy in sync keeps every entry when it becomes master.
func (h *fullHistory) promote(c *fullCopy) {
	h.settle()
	before := h.keysOf(h.master)
	h.elect(c)
	h.wantKept(c, before, "its promotion")
}

// restartAll checks that each copy keeps every entry when its file is reopened. The master stops directly after some
// amendments, which may have taken it above its limit.
func (h *fullHistory) restartAll() {
	h.settle()
	for range h.rng.IntN(40) {
		h.amendOrder()
	}
	h.master.Seal()
	h.settle()

	for _, c := range h.copies {
		before := h.keysOf(c)
		c.stop()
		h.start(c)
		h.wantKept(c, before, "a restart")
	}
	h.elect(h.successor())
}

// keysOf returns the keys of a copy's entries and diverged entries, and the ids in its archive.
func (h *fullHistory) keysOf(c *fullCopy) []string {
	keys := c.named.KeysWithPrefix("")
	for _, e := range c.named.Orphans() {
		keys = append(keys, "diverged "+e.Key)
	}

	for n := range h.orders {
		if id := fmt.Sprint("o-", n+1); len(c.Internal().Archive().Find(id)) > 0 {
			keys = append(keys, "archived "+id)
			h.count["full caches: archived ids"]++
		}
	}
	return keys
}

func (h *fullHistory) wantKept(c *fullCopy, before []string, cause string) {
	h.t.Helper()
	after := h.keysOf(c)
	lost := slices.DeleteFunc(slices.Clone(before), func(key string) bool { return slices.Contains(after, key) })
	if len(lost) > 0 {
		h.failf("%s has lost %d of %d entries by %s, such as %q; want none",
			c.cfg.Name, len(lost), len(before), cause, lost[0])
	}
}
