package cachetest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache"
)

// Port is the port of every cache in a [Lab].
const Port = 7800

// LabConfig configures a Lab.
type LabConfig struct {
	Seed   uint64
	Caches []cache.Spec
	Debug  bool // Lab.Log includes the logs of the caches
	// Change can change the configuration of each instance before the instance starts. May be nil.
	Change func(*cache.Config)
	// Disks is the directory in which each host has a disk. Empty means that the hosts have none.
	Disks string
}

// Lab runs caches on a [Fabric], in a synctest bubble, and computes which entries each copy should have. Only
// the goroutine that made a Lab may call its methods. [Instance.Put] and the other operations of clients may
// be called from any goroutine.
type Lab struct {
	Fabric *Fabric
	// Log describes what has happened, one event a line.
	Log []string
	// Count is how often each kind of event has happened.
	Count map[string]int

	cfg     LabConfig
	began   time.Time
	rng     *rand.Rand
	terms   map[cache.Reign]*term
	expect  []orphan // lost entries that the master has to keep as orphans
	starts  uint64
	lastOp  uint64
	barred  string            // the host that must not become master; empty: none
	dropped map[string]bool   // the caches and keys whose orphans were dropped
	drops   []drop            // mu guards it
	reads   []read            // mu guards it
	saved   map[string]uint64 // by host, the newest epoch that its last process had promised to follow
	stopped map[string]point  // by host, the position of the instance that was stopped there regularly
	backups map[string]map[string][]byte
	durable map[string]point // by host, the last put that its killed master had acknowledged from disk

	mu     sync.Mutex  // guards the fields below, and the records of all terms
	all    []*Instance // including dead ones
	faults []string
	ops    map[string]*operation // all puts, by the value that they wrote

	removals []removal      // all removals by clients
	applied  []appliedWrite // all diverged writes that a master has applied
}

// Instance is one process with a cache.
type Instance struct {
	Name  string
	ID    cache.InstanceID
	Addr  netip.AddrPort
	Cache *cache.Cache

	lab       *Lab
	host      *Host
	stop      context.CancelFunc
	done      chan struct{}
	dead      bool // its process was killed or stopped
	died      time.Duration
	stalled   bool
	off       bool
	term      *term          // its term as master; nil: it is a slave; lab.mu guards it
	open      bool           // clients may write to this master; lab.mu guards it
	promised  cache.Reign    // the newest term that it has promised to follow
	at        point          // its position at the last check
	between   []cache.Status // its status before each snapshot since the last check; lab.mu guards it
	vowed     cache.Reign    // the value of promised at the last check
	pulls     bool           // its own barrier is running
	shadow    content
	events    map[cache.EventType]int // lab.mu guards it
	alone     bool                    // it has sent EventAlone, and no EventInStep since; lab.mu guards it
	follows   *Instance
	followed  *term
	isDurable bool        // it has Config.Durable
	unread    os.FileInfo // its copy on disk, if it could not read all of it at the start
}

// orphan is an entry that an instance has lost by changing to another log.
type orphan struct {
	in    *Instance
	cache string
	key   string
	wrote *term
	item
	over bool // the instance's next log has dealt with the entry, see Lab.ended
}

// NewLab makes a lab without instances.
func NewLab(cfg LabConfig) *Lab {
	return &Lab{
		Fabric: NewFabric(cfg.Seed), Count: map[string]int{}, cfg: cfg, began: time.Now(),
		rng:   rand.New(rand.NewPCG(cfg.Seed, 0x1ab)),
		terms: map[cache.Reign]*term{}, ops: map[string]*operation{}, dropped: map[string]bool{},
		saved:   map[string]uint64{},
		durable: map[string]point{},
		stopped: map[string]point{}, backups: map[string]map[string][]byte{},
	}
}

func (l *Lab) now() time.Duration { return time.Since(l.began) }

func (l *Lab) logf(format string, a ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.logLocked(format, a...)
}

func (l *Lab) logLocked(format string, a ...any) {
	l.Log = append(l.Log, fmt.Sprintf("%12v ", l.now())+fmt.Sprintf(format, a...))
}

// Fail records a fault that the lab has found.
func (l *Lab) Fail(format string, a ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failLocked(format, a...)
}

func (l *Lab) failLocked(format string, a ...any) {
	text := fmt.Sprintf(format, a...)
	if len(l.faults) < 5 {
		l.logLocked("WRONG: %s", text)
	}
	l.faults = append(l.faults, text)
}

// Faults returns the faults that the lab has found.
func (l *Lab) Faults() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.faults)
}

func (l *Lab) count(what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Count[what]++
}

// Start starts a cache on a host that has none.
func (l *Lab) Start(name string) *Instance {
	l.starts++
	i := &Instance{Name: name, lab: l, done: make(chan struct{}), events: map[cache.EventType]int{}, shadow: content{}}
	binary.BigEndian.PutUint64(i.ID[:], l.rng.Uint64()|1)
	binary.BigEndian.PutUint64(i.ID[8:], l.starts)
	i.host = l.Fabric.Host(name)
	i.Addr = netip.AddrPortFrom(i.host.Addr(), Port)
	cfg := cache.Config{
		Cluster: "lab", Name: name, Instance: i.ID, Bind: i.Addr, Caches: slices.Clone(l.cfg.Caches),
		RingBytes: 1 << 20, Network: i.host, Now: l.now, OnEvent: i.event, Dir: l.disk(name),
	}
	if l.cfg.Debug {
		cfg.Log = zerolog.New(zerolog.ConsoleWriter{Out: (*logWriter)(i), NoColor: true, PartsExclude: []string{zerolog.TimestampFieldName}})
	}
	if l.cfg.Change != nil {
		l.cfg.Change(&cfg)
	}
	if cfg.Dir != "" && l.rng.IntN(4) == 0 {
		l.startInVain(cfg)
	}
	var err error
	if i.Cache, err = cache.Open(cfg); err != nil {
		l.Fail("open %s: %v", name, err)
		close(i.done)
		i.dead = true
		return i
	}
	i.isDurable = cfg.Durable
	l.checkDurable(i)

	l.mu.Lock()
	l.all = append(l.all, i)
	l.mu.Unlock()
	ctx, stop := context.WithCancel(context.Background())
	i.stop = stop
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := i.Cache.Run(ctx); err != nil && !errors.Is(err, net.ErrClosed) { // ErrClosed means that the fabric has killed it
			l.Fail("run %s: %v", name, err)
		}
	})
	wg.Go(func() { i.watch(ctx) })
	go func() { wg.Wait(); close(i.done) }()
	synctest.Wait()
	if i.saw(cache.EventDisk) {
		i.unread, err = os.Stat(filepath.Join(cfg.Dir, "cache.copy"))
		l.must(err)
	}
	if l.rng.IntN(5) > 0 { // otherwise the host has lost its state
		i.promised.Epoch = l.saved[name]
	}
	l.logf("start %s as %.4x, epoch %d", name, i.ID[:2], i.promised.Epoch)
	return i
}

// logWriter writes the log of an instance into Lab.Log.
type logWriter Instance

func (w *logWriter) Write(line []byte) (int, error) {
	w.lab.logf("%s: %s", w.Name, bytes.TrimSpace(line))
	return len(line), nil
}

// watch stores every record that this instance writes as master.
func (i *Instance) watch(ctx context.Context) {
	l := i.lab
	for {
		err := i.Cache.Watch(ctx, func(changes []cache.Change) {
			l.mu.Lock()
			defer l.mu.Unlock()
			if i.term == nil || i.dead {
				return
			}
			for _, ch := range changes {
				r := i.term
				for r != nil && ch.N <= r.base && r.parent != nil && r.parent.of.Instance == i.ID {
					r = r.parent // the instance wrote the record just before its epoch was raised
				}
				if n := len(r.records); ch.N <= r.base || n > 0 && r.records[n-1].N >= ch.N {
					l.failLocked("%s writes record %d of %v, which it has written already", i.Name, ch.N, r)
				}
				r.records = append(r.records, ch)
				switch ch.Op {
				case cache.OpPut, cache.OpUpdate:
					l.wrote(i, r, &ch)
				case cache.OpExpire:
					l.expired(i, point{r, ch.N}, &ch)
				}
			}
		})
		if !errors.Is(err, cache.ErrLagged) {
			if err != nil && !errors.Is(err, cache.ErrClosed) {
				l.Fail("watch %s: %v", i.Name, err)
			}
			return
		}
		l.mu.Lock()
		if i.term != nil && !i.dead {
			i.term.holes = true
			l.Count["holes"]++
		}
		l.mu.Unlock()
	}
}

func (i *Instance) event(e cache.Event) {
	l := i.lab
	var status cache.Status
	if e.Type == cache.EventSnapshot && e.Detail == "begins" {
		status = i.Cache.Status()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if i.dead {
		return
	}
	if status.Pos.N > 0 {
		i.between = append(i.between, status)
	}
	i.events[e.Type]++
	if e.Type == cache.EventMaybeLost {
		l.Count[onlyListed]++
	}
	l.Count[e.Type.String()]++
	switch e.Type {
	case cache.EventAlone:
		i.alone = true
	case cache.EventInStep:
		i.alone = false
	case cache.EventSealed: // a claim that was given up long ago can also cause this event
		i.promise(cache.Reign{Epoch: e.Epoch, Instance: e.Peer})
	default:
	}
	peer := e.Name
	if peer == "" && !e.Peer.IsZero() {
		peer = fmt.Sprintf("%.4x", e.Peer[:2])
	}
	l.logLocked("%s: %v peer=%s epoch=%d %d..%d count=%d %s", i.Name, e.Type, peer, e.Epoch, e.From, e.To, e.Count, e.Detail)
}

// saw reports whether the instance has sent an event of that type.
func (i *Instance) saw(t cache.EventType) bool {
	i.lab.mu.Lock()
	defer i.lab.mu.Unlock()
	return i.events[t] > 0
}

// promise notes that an instance has promised to follow a term. The caller holds the lab's mutex.
func (i *Instance) promise(r cache.Reign) {
	if outranks(r, i.promised) {
		i.promised = r
	}
}

// Alive returns the living instances, sorted by name.
func (l *Lab) Alive() []*Instance {
	var alive []*Instance
	for _, i := range l.all {
		if !i.dead {
			alive = append(alive, i)
		}
	}
	slices.SortFunc(alive, func(a, b *Instance) int { return cmp.Compare(a.Name, b.Name) })
	return alive
}

// On returns the living instance on a host, or nil.
func (l *Lab) On(name string) *Instance {
	for _, i := range l.Alive() {
		if i.Name == name {
			return i
		}
	}
	return nil
}

func (l *Lab) byID(id cache.InstanceID) *Instance {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, i := range l.all {
		if i.ID == id {
			return i
		}
	}
	return nil
}

// Kill kills an instance's process. If power is true, the host also loses its power.
func (l *Lab) Kill(i *Instance, power bool) {
	if i.dead {
		return
	}
	l.Check()
	l.mu.Lock() // before its sockets are closed, so that the lab ignores how the dying process reacts to that
	i.dead, i.open, i.off, i.died = true, false, power, l.now()
	l.noteDurable(i)
	l.mu.Unlock()
	defer l.freeze(i.Name)()
	if power {
		l.Fabric.Off(i.Name)
	} else {
		l.Fabric.Kill(i.Name)
	}
	l.saved[i.Name] = l.promisedTo(i).Epoch
	l.logf("kill %s (power %v) at %v", i.Name, power, i.at)
	i.end()
}

// end stops an instance and waits until its Run returns.
func (i *Instance) end() {
	i.stop()
	select {
	case <-i.done:
	case <-time.After(30 * time.Second):
		i.lab.Fail("%s does not end", i.Name)
	}
}

// Stall stops a host until Wake is called.
func (l *Lab) Stall(i *Instance) {
	l.logf("stall %s", i.Name)
	l.setStalled(i, true)
	l.Fabric.Stall(i.Name)
}

// Wake ends a stall.
func (l *Lab) Wake(i *Instance) {
	l.logf("wake %s", i.Name)
	l.setStalled(i, false)
	l.Fabric.Wake(i.Name)
}

func (l *Lab) setStalled(i *Instance, stalled bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i.stalled = stalled
}

// Writers returns the instances that accept writes now, because they take themselves for the master. It may
// be called from any goroutine.
func (l *Lab) Writers() []*Instance {
	l.mu.Lock()
	defer l.mu.Unlock()
	var open []*Instance
	for _, i := range l.all {
		if i.open && !i.dead && !i.stalled {
			open = append(open, i)
		}
	}
	return open
}

// reaches reports whether two instances can reach each other.
func (l *Lab) reaches(a, b *Instance) bool {
	return a == b || !a.dead && !b.dead && l.Fabric.Reachable(a.Name, b.Name)
}

// Near returns the other instances that an instance can reach.
func (l *Lab) Near(i *Instance) []*Instance {
	return slices.DeleteFunc(l.Alive(), func(p *Instance) bool { return p == i || !l.reaches(i, p) })
}

// introduce makes gossip expect the instances that can reach each other, as their heartbeats would.
func (l *Lab) introduce() {
	for _, i := range l.Alive() {
		for _, p := range l.Near(i) {
			i.Cache.Internal().Expect(p.ID, p.Addr)
		}
	}
}

// Close ends all faults and all instances.
func (l *Lab) Close() {
	l.Fabric.HealAll()
	for _, i := range l.Alive() {
		if i.stalled {
			l.Wake(i)
		}
	}
	for _, i := range l.Alive() {
		l.mu.Lock()
		i.dead, i.open = true, false
		l.mu.Unlock()
		i.end()
		l.Fabric.Kill(i.Name)
	}
	time.Sleep(10 * time.Second) // in simulated time: the last probes of memberlist need it to end
}
