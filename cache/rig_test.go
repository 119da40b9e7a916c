package cache

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestMain(m *testing.M) {
	if !system.Wanted() {
		system.WaitTogether()
	}
	m.Run()
}

// instance is one running cache of a test.
type instance struct {
	*Cache
	t    *testing.T
	stop func()

	mu     sync.Mutex
	events []Event
}

// start opens and runs a cache on loopback; it ends with the test.
func start(t *testing.T, name string, change func(*Config)) *instance {
	t.Helper()
	i := &instance{t: t}
	cfg := Config{
		Cluster: "test", Name: name, Bind: netip.MustParseAddrPort("127.0.0.1:0"), SocketTimeout: time.Second,
		Log: zerolog.New(zerolog.NewTestWriter(t)).Level(zerolog.WarnLevel),
		OnEvent: func(e Event) {
			i.mu.Lock()
			defer i.mu.Unlock()
			i.events = append(i.events, e)
		},
	}
	if change != nil {
		change(&cfg)
	}
	c, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	i.Cache = c
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	i.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("%s: Run: %v", name, err)
		}
	})
	t.Cleanup(i.stop)
	return i
}

// idleCache returns a cache without sockets, files or goroutines, for a test that calls its methods itself.
func idleCache() *Cache {
	return newCache(Config{
		Caches:    []Spec{{Name: DefaultName, Eternal: true}},
		MaxBytes:  lowestMaxBytes,
		RingBytes: 1 << 20,
	})
}

func (i *instance) saw(typ EventType) int {
	i.mu.Lock()
	defer i.mu.Unlock()
	n := 0
	for _, e := range i.events {
		if e.Type == typ {
			n++
		}
	}
	return n
}

// term returns a term of this instance.
func (i *instance) term(epoch uint64) Reign { return Reign{Epoch: epoch, Instance: i.Instance()} }

func (i *instance) promote(epoch uint64) {
	i.t.Helper()
	if err := i.Promote(i.term(epoch)); err != nil {
		i.t.Fatal(err)
	}
}

func (i *instance) named() *Named {
	i.t.Helper()
	n, err := i.Named(DefaultName)
	if err != nil {
		i.t.Fatal(err)
	}
	return n
}

func (i *instance) put(key, value string) {
	i.t.Helper()
	if err := i.named().Put(i.t.Context(), key, []byte(value)); err != nil {
		i.t.Fatalf("put %s: %v", key, err)
	}
}

func (i *instance) contents() map[string]string {
	all := map[string]string{}
	for _, e := range i.named().List("", 0, nil) {
		all[e.Key] = string(e.Value)
	}
	return all
}

// await polls for something that other goroutines bring about.
func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("never: %s", what)
		}
	}
}

func same(t *testing.T, a *instance, others ...*instance) {
	t.Helper()
	for _, b := range others {
		// A record of who is in sync may come at any time, so both in one look.
		var x, y sums
		await(t, b.cfg.Name+" reaches "+a.cfg.Name, func() bool {
			x, y = a.sums(), b.sums()
			return x.Pos == y.Pos
		})
		if x != y {
			t.Fatalf("digests differ: %+v, %+v", x, y)
		}
		if x, y := a.contents(), b.contents(); !maps.Equal(x, y) {
			t.Fatalf("%s has %d entries, %s has %d, or they differ: %v", a.cfg.Name, len(x), b.cfg.Name, len(y), y)
		}
	}
}

// sums is what two instances compare of their copies.
type sums struct {
	digest
	contents uint64
}

func (i *instance) sums() (s sums) {
	i.mu1(func(r *replica) { s = sumsOf(r) })
	return s
}

func (i *instance) mu1(f func(*replica)) {
	i.Cache.mu.Lock()
	defer i.Cache.mu.Unlock()
	f(i.local)
}

func sumsOf(r *replica) sums {
	d, contents := r.digest()
	return sums{d, contents}
}

// socketlessCache returns a cache on a simulated network. It is not run, so only the test changes its state.
func socketlessCache(t *testing.T, changes ...func(*Config)) *instance {
	t.Helper()
	return opened(t, func(cfg *Config) {
		cfg.Network = newGossipNet().host(1)
		cfg.MaxBytes = lowestMaxBytes
		for _, change := range changes {
			change(cfg)
		}
	})
}

// socketlessMaster is like socketlessCache, but returns a master. With Config.Quorum it has too few votes, so it
// commits only when the test calls commitWithOwnVote.
func socketlessMaster(t *testing.T, changes ...func(*Config)) *instance {
	t.Helper()
	a := socketlessCache(t, changes...)
	a.SetVoters(withVoters())
	a.promote(1)
	return a
}

// commitWithOwnVote makes a socketlessMaster commit its whole log. Later writes stay uncommitted again.
func (i *instance) commitWithOwnVote() {
	i.SetVoters(alone())
	i.SetVoters(withVoters())
}

// cacheNamed returns a named cache that has to exist.
func (i *instance) cacheNamed(name string) *Named {
	i.t.Helper()
	n, err := i.Named(name)
	wantCallResult(i.t, "Named", err, nil)
	return n
}

// wantCallResult ends the test unless the error of a call matches want.
func wantCallResult(t *testing.T, call string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s = %v, want %v", call, got, want)
	}
}

// wantKeysInAnyOrder compares two lists of keys. A key that is listed twice counts twice.
func wantKeysInAnyOrder(t *testing.T, call string, got []string, want ...string) {
	t.Helper()
	got = slices.Sorted(slices.Values(got))
	want = slices.Sorted(slices.Values(want))
	if !slices.Equal(got, want) {
		t.Errorf("%s = %q, want %q", call, got, want)
	}
}

// impatientContext returns a context that has ended. With it, a call that would wait fails with context.Canceled.
func impatientContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// putUncommitted makes a put that stays hidden from readers until the next commit.
func (i *instance) putUncommitted(key, value string) {
	i.t.Helper()
	wantCallResult(i.t, "Put", i.named().Put(impatientContext(), key, []byte(value)), context.Canceled)
}

// removeUncommitted makes a removal that stays hidden from readers until the next commit.
func (i *instance) removeUncommitted(key string) {
	i.t.Helper()
	wantCallResult(i.t, "Remove", i.named().Remove(impatientContext(), key), context.Canceled)
}

// blockedInBubble starts a call in a synctest bubble, checks that it blocks, and returns a channel for its result.
func blockedInBubble(t *testing.T, call func() error) <-chan error {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- call() }()

	synctest.Wait()
	if len(done) > 0 {
		t.Fatalf("the call returned %v, want it to wait", <-done)
	}
	return done
}

// changesReportedAfter returns what a watcher of n receives if it begins at a position. It needs a synctest bubble.
func changesReportedAfter(t *testing.T, n *Named, at Pos) (all []Change) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := blockedInBubble(t, func() error {
		return n.WatchFrom(ctx, at, func(changes []Change) { all = append(all, changes...) })
	})

	cancel()
	ends(t, done, nil)
	return all
}

// flying are the keys in flight, with their values; a star marks those that a deposed
// master had too.
func (i *instance) flying() (all []string) {
	i.named().WalkInFlight("", func(e *Entry) bool {
		mark := ""
		if e.Orphan != nil {
			mark = "*"
		}
		all = append(all, fmt.Sprintf("%s=%s%s", e.Key, e.Value, mark))
		return true
	})
	slices.Sort(all)
	return all
}

// opened returns a cache that is not run. So it writes to its disk only when the test calls disk.save.
func opened(t *testing.T, change func(*Config)) *instance {
	t.Helper()
	cfg := Config{Cluster: "test", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0")}
	change(&cfg)
	c, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &instance{Cache: c, t: t}
}

// alone returns voters of which the master's own vote is a quorum.
func alone() Voters { return Voters{Seq: 1, Quorum: 1, Own: 1} }

// withVoters returns voters with a quorum of two: the master, and these slaves.
func withVoters(slaves ...*instance) Voters {
	v := Voters{Seq: 1, Quorum: 2, Own: 1, Slaves: map[InstanceID]int{}}
	for _, s := range slaves {
		v.Slaves[s.Instance()] = 1
	}
	return v
}

// lead makes the slaves follow this master, and waits until they are in sync.
func (i *instance) lead(epoch uint64, slaves ...*instance) {
	i.t.Helper()
	for _, s := range slaves {
		s.Follow(i.term(epoch), i.Addr())
		i.awaitAck(s)
	}
}

// awaitAck waits until the slave is in sync and has acknowledged the whole log.
func (i *instance) awaitAck(slave *instance) {
	i.t.Helper()
	await(i.t, "an acknowledgement of the whole log", func() bool {
		return slices.ContainsFunc(i.Status().Followers, func(f Follower) bool {
			return f.Instance == slave.Instance() && f.InStep && f.Behind == 0
		})
	})
}

func (i *instance) readCommitPoint() (n uint64) {
	i.mu1(func(*replica) { n = i.commitPoint })
	return n
}

// waiters returns how many calls wait for a commit.
func (i *instance) waiters() (n int) {
	i.mu1(func(*replica) {
		for _, g := range slices.Concat(i.putGroups, i.fenceGroups) {
			n += g.waiters
		}
		n += i.waitingReads
	})
	return n
}

// waiting starts a call and returns when it waits for a commit. The channel delivers its result.
func (i *instance) waiting(call func(context.Context) error) <-chan error {
	i.t.Helper()
	before := i.waiters()
	done := make(chan error, 1)
	go func() { done <- call(i.t.Context()) }()
	await(i.t, "the call waits", func() bool { return i.waiters() > before || len(done) > 0 })
	if len(done) > 0 {
		i.t.Fatalf("the call did not wait for a commit, and returned %v", <-done)
	}
	return done
}

func (i *instance) pendingPut(key, value string) <-chan error {
	i.t.Helper()
	return i.waiting(func(ctx context.Context) error { return i.named().Put(ctx, key, []byte(value)) })
}

// ends checks the result of a call that [instance.waiting] has started.
func ends(t *testing.T, done <-chan error, want error) {
	t.Helper()
	select {
	case err := <-done:
		if !errors.Is(err, want) {
			t.Fatalf("the call returned %v, want %v", err, want)
		}
	case <-time.After(time.Minute):
		t.Fatalf("the call still waits, want %v", want)
	}
}

func (i *instance) wantUncommitted(why string) {
	i.t.Helper()
	if safe, last := i.readCommitPoint(), i.Pos().N; safe >= last {
		i.t.Fatalf("record %d is committed, although %s", last, why)
	}
}

// hiding returns a master whose writes are committed when the test calls commit, and not before.
func hiding(t *testing.T, change func(*Config)) (a *instance, commit func()) {
	a = opened(t, func(cfg *Config) {
		durableIn(t.TempDir())(cfg)
		if change != nil {
			change(cfg)
		}
	})
	a.SetVoters(alone())
	a.promote(1)
	commit = func() { a.disk.save(false) }
	commit()
	return a, commit
}

// wantVisible checks what Get, Walk, WalkInFlight and Len show of the keys a to e. A value that ends in "!" is in
// flight.
func (i *instance) wantVisible(want map[string]string) {
	i.t.Helper()
	n := i.named()
	got := map[string]string{}
	for _, key := range strings.Split("abcde", "") {
		if e, ok := n.Get(key); ok {
			got[key] = string(e.Value)
		}
	}
	if !maps.Equal(got, want) || n.Len() != len(want) {
		i.t.Errorf("Get shows %v and Len %d, want %v", got, n.Len(), want)
	}
	walk := func(name string, walk func(string, func(*Entry) bool), want map[string]string) {
		i.t.Helper()
		got, calls := map[string]string{}, 0
		walk("", func(e *Entry) bool {
			got[e.Key] = string(e.Value)
			calls++
			return true
		})
		if !maps.Equal(got, want) || calls != len(want) {
			i.t.Errorf("%s shows %v in %d calls, want %v", name, got, calls, want)
		}
	}
	walk("Walk", n.Walk, want)
	walk("Blocks", func(_ string, visit func(*Entry) bool) {
		blocks := n.Blocks()
		for block := range blocks.Versions {
			blocks.Walk(block, nil, func(e *Entry) { visit(e) })
		}
	}, want)
	inFlight := maps.Clone(want)
	maps.DeleteFunc(inFlight, func(_, value string) bool { return !strings.HasSuffix(value, "!") })
	walk("WalkInFlight", n.WalkInFlight, inFlight)
}

// pendingWrites starts a put for each key. It removes the key if the value is empty.
func (i *instance) pendingWrites(values map[string]string) (all []<-chan error) {
	i.t.Helper()
	for key, value := range values {
		all = append(all, i.waiting(func(ctx context.Context) error {
			switch {
			case value == "":
				return i.named().Remove(ctx, key)
			case strings.HasSuffix(value, "!"):
				return i.named().PutInFlight(ctx, key, []byte(value))
			}
			return i.named().Put(ctx, key, []byte(value))
		}))
	}
	return all
}

// testMessage returns a value that asMaps takes for the message with this id.
func testMessage(id string, size int) []byte {
	return append([]byte("message "+id+" "), make([]byte, size)...)
}

// three are a master and two slaves that know each other. Pings are rare, so that
// no slave finds out by itself that its copy is another.
func three(t *testing.T, change func(*Config)) (a, b, c *instance) {
	t.Helper()
	conf := func(peers ...*instance) func(*Config) {
		return func(cfg *Config) {
			cfg.SocketTimeout = 10 * time.Minute
			for _, p := range peers {
				cfg.Peers = append(cfg.Peers, p.Addr().String())
			}
			if change != nil {
				change(cfg)
			}
		}
	}
	a = start(t, "a", conf())
	b = start(t, "b", conf(a))
	c = start(t, "c", conf(a))
	a.promote(1)
	for _, s := range []*instance{b, c} {
		s.Follow(a.term(1), a.Addr())
	}
	for _, i := range []*instance{a, b, c} {
		await(t, i.cfg.Name+" sees the others", func() bool { return i.Status().Members == 3 })
	}
	return a, b, c
}

func (i *instance) compare() *Comparison {
	i.t.Helper()
	a, err := i.named().Compare(i.t.Context())
	if err != nil {
		i.t.Fatal(err)
	}
	return a
}

func gossipHex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.Join(strings.Fields(s), ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// write writes entries without waiting for a commit.
func (i *instance) write(value string, inFlight bool, keys ...string) {
	i.t.Helper()
	for _, key := range keys {
		if _, err := i.named().Write(i.t.Context(), key, []byte(value), inFlight); err != nil {
			i.t.Fatal(err)
		}
	}
}

// returnTo makes a deposed master follow the master of epoch 2, and returns what that one then has in flight.
func (i *instance) returnTo(m *instance) []string {
	i.t.Helper()
	i.Follow(m.term(2), m.Addr())
	await(i.t, "diverged entries", func() bool { return len(i.named().Orphans()) > 0 && len(m.named().Orphans()) > 0 })
	return m.flying()
}

// memory is what the entries of an instance have, and may have.
func (i *instance) memory() (held, most int64) {
	i.mu1(func(r *replica) { held = r.totals().memory })
	return held, i.cfg.entryMemoryLimit()
}

func (i *instance) written() Pos {
	i.t.Helper()
	at, err := i.named().Write(i.t.Context(), "k", []byte("v"), true)
	if err != nil {
		i.t.Fatal(err)
	}
	return at
}

// numberedTestKeys returns the keys "0", "1" and so on.
func numberedTestKeys(count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprint(i))
	}
	return keys
}

func name(i int) string {
	b := []byte("key:000000000000")
	for at := len(b) - 1; i > 0; at-- {
		b[at] = '0' + byte(i%10)
		i /= 10
	}
	return string(b)
}
