package cachetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

// TestCommitModel runs random schedules on caches with Config.Quorum, most of them with Config.Durable. What a
// master has acknowledged, or has shown to a reader, must be in the copy of every later master.
func TestCommitModel(t *testing.T) {
	t.Parallel()
	total := map[string]int{}
	runs := uint64(*schedules+4) / 5
	for n := range runs {
		t.Run(fmt.Sprint(*seed+n), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newCommitModel(t, *seed+n)
				m.run()
				for _, p := range m.members {
					total["torn sectors"] += p.volume.torn
				}
				for what, n := range m.count {
					total[what] += n
				}
			})
		})
	}
	t.Log(total)
	needed := []string{"terms", "puts", "swaps", "Get", "Walk", "Len", "Watch", "failed writes", "unsynced bytes lost"}
	if runtime.GOOS == "linux" {
		needed = append(needed, "torn sectors")
	}
	for _, what := range append(needed, "holds", "callbacks", "ended work", "evicted work", "pulls from peers") {
		if total[what] == 0 && runs >= 12 {
			t.Errorf("no schedule had any %s", what)
		}
	}
}

// Two of three voters cannot write for a minute. Nothing is committed meanwhile, and commits resume without a restart.
func TestCommitsResumeAfterDisksHaveFailed(t *testing.T) {
	effort.Bulky(t)
	synctest.Test(t, func(t *testing.T) {
		m := newCommitModel(t, 1) // this seed has three durable voters
		defer m.close()
		m.recover()
		for _, p := range m.members[:2] {
			p.volume.set(time.Millisecond, true)
		}
		time.Sleep(time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := m.master.named.Put(ctx, "k", nil); err == nil || m.failedDisks() != 2 {
			t.Errorf("with %d failed disks, a put returns %v", m.failedDisks(), err)
		}
		m.recover()
	})
}

// commitModel is a cluster of voters and one spare. It plays the election of PROTOCOL.md §6.9: an instance becomes
// master only if a quorum of voters is intact and has no better log.
type commitModel struct {
	t       *testing.T
	rng     *rand.Rand
	fabric  *Fabric
	began   time.Time
	quorum  int
	durable bool
	members []*member // the last one is the spare
	master  *member   // of the latest term
	term    cache.Reign
	epoch   uint64 // of the latest claim
	seq     uint64 // of the last cache.Voters
	clients sync.WaitGroup

	socketTimeout time.Duration // 0 selects the default

	mu sync.Mutex // guards the fields below
	// committed has the greatest value of each key that was acknowledged or read. The values of a key only grow,
	// and no key is removed.
	committed map[string]int
	ended     map[string]uint64 // for keys of the cache "work", the epoch in which their end was committed
	length    int               // the greatest result of Len
	written   int               // the last value that a client has taken
	count     map[string]int
	log       []string
}

// member is a host, and its process if it has one.
type member struct {
	name    string
	votes   int
	volume  *volume
	cache   *cache.Cache // nil: it is down
	named   *cache.Named
	async   *cache.Named // has the keys of the clients that wait with Held
	damaged bool         // the model has damaged its file at some time
	stop    func()
	depose  func() // ends the clients of its term
}

func newCommitModel(t *testing.T, seed uint64) *commitModel {
	m := &commitModel{
		t:         t,
		rng:       rand.New(rand.NewPCG(seed, 0xc0331)),
		fabric:    NewFabric(seed),
		began:     time.Now(),
		quorum:    2 + int(seed%3/2),
		durable:   seed%4 > 0,
		committed: map[string]int{},
		ended:     map[string]uint64{},
		count:     map[string]int{},
	}
	m.fabric.SetLink(Link{Delay: time.Millisecond, Jitter: time.Millisecond})
	dir := disks(t)
	for i := range 2 * m.quorum {
		name := string(rune('a' + i))
		p := &member{name: name, votes: 1, volume: newVolume(t, filepath.Join(dir, name)), depose: func() {}}
		m.members = append(m.members, p)
	}
	m.members[len(m.members)-1].votes = 0
	return m
}

func (m *commitModel) run() {
	m.recover()
	for range 25 {
		if m.t.Failed() {
			break
		}
		m.step()
		time.Sleep(time.Duration(m.rng.IntN(400)) * time.Millisecond)
		m.check()
	}
	m.recover()
	m.close()
}

// close stops all members and clients, and prints the log if the test has failed.
func (m *commitModel) close() {
	for _, p := range m.running() {
		p.depose()
		p.stop()
		m.fabric.Kill(p.name)
	}
	m.clients.Wait()
	time.Sleep(10 * time.Second) // in simulated time: the last probes of memberlist need it to end
	if m.t.Failed() {
		m.t.Log("\n" + strings.Join(m.log, "\n"))
	}
}

// recover ends all faults, and checks that a master is found that commits.
func (m *commitModel) recover() {
	m.logf("recover")
	m.fabric.HealAll()
	for _, p := range m.members {
		p.volume.set(time.Millisecond, false)
		m.start(p)
	}
	elected := m.elect(m.members[0])
	if !elected && !m.elect(m.members[0]) { // the first barrier may find broken streams
		m.t.Error("no master has a proof, although all voters are there")
		return
	}
	if m.failedDisks() > 0 { // until those disks are tried again, AwaitTerm may rightly fail at once
		time.Sleep(diskRetry)
	}
	if n := m.failedDisks(); n > 0 {
		m.t.Errorf("%d disks are still not used, %v after the last fault", n, diskRetry)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := m.master.cache.Internal().AwaitTerm(ctx); err != nil {
		m.t.Errorf("nothing is committed after the last fault: %v", err)
	}
	time.Sleep(300 * time.Millisecond)
	m.check()
}

// diskRetry is the time within which a durable cache writes again to a disk that has failed (PROTOCOL.md §10.8).
const diskRetry = 5*time.Second + 500*time.Millisecond

// failedDisks returns the number of running members whose last write to their disk has failed.
func (m *commitModel) failedDisks() (n int) {
	for _, p := range m.running() {
		if p.cache.Status().DiskFault != "" {
			n++
		}
	}
	return n
}

// step brings about one random fault, ends some, or elects a master.
func (m *commitModel) step() {
	p := m.members[m.rng.IntN(len(m.members))]
	switch m.rng.IntN(14) {
	case 0, 1:
		m.splitOffMaster(p)
	case 2:
		m.logf("heal")
		m.fabric.HealAll()
		m.follow()
	case 3, 4:
		m.elect(p)
	case 5:
		m.crash(m.rng.IntN(2) == 0, p)
	case 6:
		m.startAll()
	case 7:
		latency := time.Duration(1+m.rng.IntN(300)) * time.Millisecond
		failing := m.durable && m.rng.IntN(4) == 0
		m.logf("a sync of %s takes %v, and fails: %v", p.name, latency, failing)
		p.volume.set(latency, failing)
	case 8:
		m.damage(p)
	case 9, 10:
		m.blackout()
	case 11, 12:
		m.cutFromMaster(p)
	default:
		m.crash(false, m.master)
		m.elect(p)
	}
}

// cutFromMaster cuts the link between p and the master, so that p pulls from its peers. Then the master may lose its
// power, and p or another member may stand for election.
func (m *commitModel) cutFromMaster(p *member) {
	if p == m.master || p.cache == nil || !m.leads() {
		return
	}
	m.logf("%s is cut from the master", p.name)
	m.fabric.sever(p.name, m.master.name)
	for _, q := range m.near(p) {
		p.cache.Internal().Expect(q.cache.Instance(), q.cache.Addr())
	}
	p.depose()
	p.cache.Internal().FollowRelayed(m.term)
	if awaitPull(p.cache, m.check) {
		m.note("pulls from peers")
	}
	switch m.rng.IntN(4) {
	case 0:
		m.crash(true, m.master)
		m.elect(p)
	case 1:
		m.elect(m.members[m.rng.IntN(len(m.members))])
	}
}

// blackout cuts the power of all hosts while the disks of a quorum are slow. Only those hosts start again.
func (m *commitModel) blackout() {
	var slow []*member
	for _, i := range m.rng.Perm(len(m.members) - 1)[:m.quorum] {
		slow = append(slow, m.members[i])
		m.members[i].volume.set(time.Second, false)
		m.logf("the disk of %s is slow", m.members[i].name)
	}
	time.Sleep(200 * time.Millisecond)
	m.crash(true, m.running()...)
	for _, p := range slow {
		p.volume.set(time.Millisecond, false)
		m.start(p)
	}
	m.elect(slow[0])
	if m.rng.IntN(4) > 0 {
		m.startAll()
	}
}

func (m *commitModel) startAll() {
	for _, p := range m.members {
		m.start(p)
	}
	m.follow()
}

// splitOffMaster leaves the master with the spare and too few voters. Later p stands for election.
func (m *commitModel) splitOffMaster(p *member) {
	side := []*member{m.master, m.members[len(m.members)-1]}
	if m.quorum > 2 {
		side = append(side, m.members[m.rng.IntN(len(m.members))])
	}
	for _, a := range side {
		m.logf("%s is in the minority", a.name)
		for _, b := range m.members {
			if !slices.Contains(side, b) {
				m.fabric.Cut(a.name, b.name)
			}
		}
	}
	time.Sleep(500 * time.Millisecond) // the master drops the others from its slaves in sync
	m.elect(p)
}

func (m *commitModel) running() []*member {
	return slices.DeleteFunc(slices.Clone(m.members), func(p *member) bool { return p.cache == nil })
}

func (m *commitModel) start(p *member) {
	if p.cache != nil {
		return
	}
	m.fabric.On(p.name)
	host := m.fabric.Host(p.name)
	c, err := cache.Open(cache.Config{
		Cluster: "lab",
		Name:    p.name,
		Bind:    netip.AddrPortFrom(host.Addr(), Port),
		Caches: []cache.Spec{
			{Name: "sync", Eternal: true, Synchronous: true},
			{Name: "async", Eternal: true},
			{Name: "work", Eternal: true, Synchronous: m.durable, MaxEntries: 2},
		},
		RingBytes: 1 << 20,
		Dir:       p.volume.dir,
		Quorum:    true,
		Durable:   m.durable,
		Network:   host,
		Now:       func() time.Duration { return time.Since(m.began) },

		SocketTimeout: m.socketTimeout,
	})
	if err == nil {
		p.named, err = c.Named("sync")
	}
	if err == nil {
		p.async, err = c.Named("async")
	}
	if err != nil {
		m.t.Fatal(err)
	}
	_, err = os.Stat(filepath.Join(p.volume.dir, "intact"))
	if vouched := m.durable && err == nil; vouched && !p.damaged && !c.Integrity().Intact {
		m.t.Errorf("a crash or a power cut has cost %s its intact copy", p.name)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(ctx) }) // it fails when the fabric kills it
	p.cache = c
	p.stop = func() {
		cancel()
		running.Wait()
	}
	m.logf("start %s at %v, %+v", p.name, c.Pos(), c.Integrity())
	if m.master != nil && m.master.cache != nil {
		m.setVoters(m.master)
	}
}

// othersIntact reports whether all voters but p run with an intact copy, so that p may forget.
func (m *commitModel) othersIntact(p *member) bool {
	return !slices.ContainsFunc(m.members, func(q *member) bool {
		return q != p && q.votes > 0 && (q.cache == nil || !q.cache.Integrity().Intact)
	})
}

// crash kills processes at the same moment. Voters that commit in memory crash only one at a time, because no proof
// would be possible otherwise. Several of them stop gracefully instead.
func (m *commitModel) crash(power bool, victims ...*member) {
	synctest.Wait()
	victims = slices.DeleteFunc(victims, func(p *member) bool { return p.cache == nil })
	thaw := map[*member]func() bool{}
	for _, p := range victims {
		p.depose()
		if m.durable || len(victims) == 1 && m.othersIntact(p) {
			thaw[p] = p.volume.freeze(power, m.rng)
			m.fabric.Off(p.name)
		}
		m.logf("%s ends at %v; crash %v, power cut %v", p.name, p.cache.Pos(), thaw[p] != nil, power)
	}
	for _, p := range victims {
		p.stop()
		p.cache = nil
		if thaw[p] == nil {
			m.fabric.Kill(p.name)
		} else if thaw[p]() {
			m.note("unsynced bytes lost")
		}
	}
}

// damage crashes p, and cuts its copy short or deletes it.
func (m *commitModel) damage(p *member) {
	time.Sleep(time.Second) // the others store that they are intact
	if !m.othersIntact(p) || m.failedDisks() > 0 {
		return
	}
	m.crash(true, p)
	name := filepath.Join(p.volume.dir, "cache.copy")
	if b, err := os.ReadFile(name); err == nil && m.rng.IntN(2) == 0 {
		p.volume.must(os.Truncate(name, m.rng.Int64N(int64(len(withoutReserve(b))))))
	} else {
		p.volume.must(os.Remove(name))
	}
	m.logf("the copy of %s is damaged", p.name)
	p.damaged = true
	m.note("damaged copies")
}

func (m *commitModel) setVoters(master *member) {
	m.seq++
	v := cache.Voters{Seq: m.seq, Quorum: m.quorum, Own: master.votes, Slaves: map[cache.InstanceID]int{}}
	for _, p := range m.running() {
		if p != master && p.votes > 0 {
			v.Slaves[p.cache.Instance()] = p.votes
		}
	}
	master.cache.Internal().SetVoters(v)
}

// near returns the other running members that p can reach.
func (m *commitModel) near(p *member) []*member {
	return slices.DeleteFunc(m.running(), func(q *member) bool {
		return q == p || !m.fabric.Reachable(p.name, q.name)
	})
}

// elect makes p the master if it has a proof. It asks as few voters as the proof needs. A former master that is not
// asked goes on, as one does whose lease has not ended yet.
func (m *commitModel) elect(p *member) bool {
	if p.cache == nil || p.votes == 0 {
		return false
	}
	vouches := func(q *member) bool { return q.votes > 0 && (m.master == nil || q.cache.Integrity().Intact) }
	asked := m.near(p)
	m.rng.Shuffle(len(asked), func(a, b int) { asked[a], asked[b] = asked[b], asked[a] })
	asked = slices.DeleteFunc(append([]*member{p}, asked...), func(q *member) bool { return !vouches(q) })
	if len(asked) < m.quorum {
		return false
	}
	asked = asked[:m.quorum]
	var addrs []netip.AddrPort
	p.depose()
	for _, q := range asked {
		q.depose()
		q.cache.Release()
		if q != p {
			addrs = append(addrs, q.cache.Addr())
		}
	}
	m.epoch++
	pos, err := p.cache.Barrier(context.Background(), m.epoch, addrs)
	uncovered := func(q *member) bool {
		return q.cache.Internal().Promised().Epoch != m.epoch || pos.Less(q.cache.Pos())
	}
	if err != nil || slices.ContainsFunc(asked, uncovered) {
		m.logf("%s has no proof for epoch %d: %v", p.name, m.epoch, err)
		return false
	}
	m.master = p
	m.term = cache.Reign{Epoch: m.epoch, Instance: p.cache.Instance()}
	m.setVoters(p)
	if err := p.cache.Promote(m.term); err != nil {
		m.t.Error(err)
	}
	m.logf("%s is master of epoch %d, from %v on", p.name, m.epoch, pos)
	m.note("terms")
	m.check()
	m.serve(p)
	m.follow()
	return true
}

// leads reports whether the master of the latest term has not stepped down.
func (m *commitModel) leads() bool { return m.master.cache != nil && m.master.cache.Status().Master }

// follow makes all members follow the latest master that can reach it.
func (m *commitModel) follow() {
	if !m.leads() {
		return
	}
	for _, p := range m.near(m.master) {
		p.depose()
		p.cache.Follow(m.term, m.master.cache.Addr())
	}
}

// check compares the latest master's copy with all that is known to be committed.
func (m *commitModel) check() {
	synctest.Wait()
	if m.master == nil || !m.leads() {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(m.committed)) {
		named := m.master.named
		if strings.HasPrefix(key, "holds") || strings.HasPrefix(key, "callbacks") {
			named = m.master.async
		}
		if e, _ := named.Get(key); number(e.Value) < m.committed[key] {
			m.t.Errorf("%s = %d was committed, and the master %s has %q", key, m.committed[key], m.master.name, e.Value)
			return
		}
	}
	if n := m.master.named.Len(); n < m.length {
		m.t.Errorf("a master had %d entries, and %s has %d", m.length, m.master.name, n)
	}
}

// number returns a value as a number, and 0 for none.
func number(value []byte) int {
	n, _ := strconv.Atoi(string(value))
	return n
}

// serve starts the clients of a new master. They end before it steps down, because a slave shows uncommitted writes.
func (m *commitModel) serve(p *member) {
	ctx, cancel := context.WithCancel(context.Background())
	p.depose = cancel
	c, named, async := p.cache, p.named, p.async
	m.clients.Go(func() {
		if c.Internal().AwaitTerm(ctx) != nil {
			return
		}
		m.clients.Go(func() { m.write(ctx, c, named, "puts") })
		m.clients.Go(func() { m.write(ctx, c, named, "swaps") })
		m.clients.Go(func() { m.write(ctx, c, async, "holds") })
		m.clients.Go(func() { m.write(ctx, c, async, "callbacks") })
		m.clients.Go(func() { m.work(ctx, c) })
		m.clients.Go(func() { m.read(ctx, named) })
		_ = named.Watch(ctx, func(changes []cache.Change) { // it ends with the term
			for _, ch := range changes {
				if ch.Op == cache.OpPut || ch.Op == cache.OpUpdate {
					m.saw(ctx, "Watch", ch.Key, ch.Value)
				}
			}
		})
	})
}

// keyOf returns the key to which a client writes the value n. Each key gets a few values.
func keyOf(how string, n int) string { return fmt.Sprint(how, n/16) }

func (m *commitModel) write(ctx context.Context, c *cache.Cache, named *cache.Named, how string) {
	for ; ctx.Err() == nil; time.Sleep(40 * time.Millisecond) {
		m.mu.Lock()
		m.written++
		key, value := keyOf(how, m.written), []byte(strconv.Itoa(m.written))
		m.mu.Unlock()
		call, cancel := context.WithTimeout(ctx, 150*time.Millisecond)
		var err error
		switch how {
		case "swaps":
			old, _ := named.Get(key)
			err = named.Swap(call, key, old.Value, value)
		case "holds":
			var at cache.Pos
			if at, err = named.Write(call, key, value, false); err == nil {
				err = c.Held(call, at)
			}
		case "callbacks":
			if _, err = named.Write(call, key, value, false); err == nil {
				err = awaitCallback(named)
			}
		default:
			err = named.Put(call, key, value)
		}
		cancel()
		if err == nil {
			m.saw(ctx, how, key, value)
		} else if !errors.Is(err, cache.ErrChanged) {
			m.note("failed writes")
		}
	}
}

func (m *commitModel) read(ctx context.Context, named *cache.Named) {
	for turn := 0; ctx.Err() == nil; turn++ {
		m.mu.Lock()
		key := keyOf("puts", m.written)
		m.mu.Unlock()
		if e, ok := named.Get(key); ok {
			m.saw(ctx, "Get", key, e.Value)
		}
		if turn%8 == 0 {
			named.Walk("", func(e *cache.Entry) bool {
				m.saw(ctx, "Walk", e.Key, e.Value)
				return true
			})
		}
		if n := named.Len(); ctx.Err() == nil {
			m.mu.Lock()
			m.length = max(m.length, n)
			m.count["Len"]++
			m.mu.Unlock()
		}
		time.Sleep(33 * time.Millisecond)
	}
}

// saw notes that a client has learned of a value, unless its master's term or process has ended before.
func (m *commitModel) saw(term context.Context, how, key string, value []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if term.Err() == nil {
		m.committed[key] = max(m.committed[key], number(value))
		m.count[how]++
	}
}

func (m *commitModel) note(what string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.count[what]++
}

func (m *commitModel) logf(format string, a ...any) {
	m.log = append(m.log, fmt.Sprintf("%12v ", time.Since(m.began))+fmt.Sprintf(format, a...))
}
