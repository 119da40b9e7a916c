package cache

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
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

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/test/system"
	"github.com/interlok-ha/interlok-ha/test/tempdir"
)

func TestMain(m *testing.M) {
	if !system.Wanted() {
		system.WaitTogether()
	}
	defer tempdir.KeepInMemory()()
	m.Run()
}

// These constants name the boolean arguments of frequent calls.
const (
	asInFlight, asFinished        = true, false // the state of an entry that a test writes
	atStop, whileRunning          = true, false // the occasion of disk.save
	refuseWhenFull, evictWhenFull = true, false // the arguments of asMaps
)

// instance is a cache under test. [openCache] returns one that does not run, and [start] one that runs on loopback.
type instance struct {
	Internal
	t *testing.T

	// These fields are set by openCache.
	log     *logBuffer       // everything that the cache has logged
	network *scriptedNetwork // the peers that the cache can dial

	// These fields are set by openOnFakeDisk.
	syncs  map[string]int          // the number of syncs by the name of the file
	onSync map[string]func() error // runs in place of the next sync of a file

	// These fields are set by start.
	endRun      func()     // ends the context of Run, and waits until Run has returned
	deliveredMu sync.Mutex // guards delivered
	delivered   []Event    // the events that Config.OnEvent has received
}

// openCache returns a cache that has no sockets and does not run, so that only the test changes its state. Its events
// stay in their queue. Its peers are scripts; see [instance.expectDial]. With the option [keptIn] it has files, which
// it writes when the test calls disk.save. The options are in rig_options_test.go.
func openCache(t *testing.T, options ...func(*Config)) *instance {
	t.Helper()
	i := &instance{t: t, log: new(logBuffer), network: newScriptedNetwork()}
	cfg := Config{
		Cluster:  "test",
		Name:     "a",
		Bind:     netip.MustParseAddrPort("127.0.0.1:0"),
		Network:  i.network,
		MaxBytes: lowestMaxBytes,
		Log:      zerolog.New(i.log),
		OnEvent:  func(Event) {},
	}
	combined(options...)(&cfg)
	asynchronousByDefault(&cfg)

	c, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })

	i.Cache = c
	return i
}

// start opens and runs a cache on loopback; it ends with the test.
func start(t *testing.T, name string, change func(*Config)) *instance {
	t.Helper()
	i := &instance{t: t}
	cfg := Config{
		Cluster: "test", Name: name, Bind: netip.MustParseAddrPort("127.0.0.1:0"), SocketTimeout: time.Second,
		Log: zerolog.New(zerolog.NewTestWriter(t)).Level(zerolog.WarnLevel),
		OnEvent: func(e Event) {
			i.deliveredMu.Lock()
			defer i.deliveredMu.Unlock()
			i.delivered = append(i.delivered, e)
		},
	}
	if change != nil {
		change(&cfg)
	}
	asynchronousByDefault(&cfg)
	c, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	i.Cache = c
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	i.endRun = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("%s: Run: %v", name, err)
		}
	})
	t.Cleanup(i.stop)
	return i
}

// stop is endRun for a master that does not wait for its slaves, like that of an instance.
func (i *instance) stop() {
	i.Release()
	i.endRun()
}

// countEvents returns how many events of a type a running cache has delivered.
func (i *instance) countEvents(typ EventType) int {
	if i.endRun == nil {
		i.t.Fatal("a cache that does not run delivers no events; use emitted")
	}

	i.deliveredMu.Lock()
	defer i.deliveredMu.Unlock()
	n := 0
	for _, e := range i.delivered {
		if e.Type == typ {
			n++
		}
	}
	return n
}

// term returns a term of this instance.
func (i *instance) term(epoch uint64) Reign { return Reign{Epoch: epoch, Instance: i.Instance()} }

// promote makes the cache master, and returns its term.
func (i *instance) promote(epoch uint64) Reign {
	i.t.Helper()
	term := i.term(epoch)
	if err := i.Promote(term); err != nil {
		i.t.Fatal(err)
	}
	return term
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

// awaitSameCopy waits until the others have reached the position of a, and checks that their entries equal those of a.
func awaitSameCopy(t *testing.T, a *instance, others ...*instance) {
	t.Helper()
	for _, b := range others {
		// The master may log the list of slaves in sync at any time, so position and digest are read together.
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
	i.withReplica(func(r *replica) { s = sumsOf(r) })
	return s
}

// withReplica calls f with the cache's copy, under the cache's lock.
func (i *instance) withReplica(f func(*replica)) {
	i.mu.Lock()
	defer i.mu.Unlock()
	f(i.local)
}

func sumsOf(r *replica) sums {
	d, contents := r.digest()
	return sums{d, contents}
}

// openMaster is like openCache, but returns a master. With Config.Quorum it has too few votes, so it
// commits only when the test calls commitWithOwnVote.
func openMaster(t *testing.T, changes ...func(*Config)) *instance {
	t.Helper()
	a := openCache(t, changes...)
	a.SetVoters(withVoters())
	a.promote(1)
	return a
}

// commitWithOwnVote makes a master from openMaster commit its whole log. Later writes stay uncommitted again.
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
	awaitResult(t, done, nil)
	return all
}

// entriesInFlight returns the entries in flight as sorted texts KEY=VALUE. A star marks those that were restored from a
// diverged entry.
func (i *instance) entriesInFlight() (all []string) {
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
	i.withReplica(func(*replica) { n = i.commitPoint })
	return n
}

// waiters returns how many calls wait for a commit.
func (i *instance) waiters() (n int) {
	i.withReplica(func(*replica) {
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

// awaitResult checks the result of a call that [instance.waiting] has started.
func awaitResult(t *testing.T, done <-chan error, want error) {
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

// openHidingMaster returns a master whose writes are committed when the test calls commit, and not before.
func openHidingMaster(t *testing.T, change func(*Config)) (a *instance, commit func()) {
	a = openCache(t, withDefaultMemory, durableIn(t.TempDir()), change)
	a.SetVoters(alone())
	a.promote(1)
	commit = func() { a.disk.save(whileRunning) }
	commit()
	return a, commit
}

// wantVisible checks what Get, Walk, WalkInFlight and Len show of the keys a to e. A value that ends in "!" is in
// flight.
func (i *instance) wantVisible(want map[string]string) {
	i.t.Helper()
	n := i.named()
	got := map[string]string{}
	for key := range strings.SplitSeq("abcde", "") {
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

// startThree runs a master and two slaves that know each other. Pings are rare, so that no slave notices by itself that
// its copy differs.
func startThree(t *testing.T, change func(*Config)) (a, b, c *instance) {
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

func (i *instance) compare() *cachetypes.Comparison {
	i.t.Helper()
	a, err := i.named().Compare(i.t.Context())
	if err != nil {
		i.t.Fatal(err)
	}
	return a
}

func fromHex(t testing.TB, s string) []byte {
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
	return m.entriesInFlight()
}

// memory returns how many bytes the entries use, and their limit.
func (i *instance) memory() (held, most int64) {
	i.withReplica(func(r *replica) { held = r.totals().memory })
	return held, i.cfg.entryMemoryLimit()
}

// writeRecord adds a record to the log without waiting for its commit, and returns its position.
func (i *instance) writeRecord() Pos {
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

// numberedKey returns a key of 16 bytes that ends in the number i.
func numberedKey(i int) string {
	b := []byte("key:000000000000")
	for at := len(b) - 1; i > 0; at-- {
		b[at] = '0' + byte(i%10)
		i /= 10
	}
	return string(b)
}

// logBuffer is a log that tests can read while it is written.
type logBuffer struct {
	mu sync.Mutex // guards b
	b  bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

// refused returns how many lines report a refused connection.
func (l *logBuffer) refused() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), "Refused")
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// warnings returns the lines above the level info.
func (l *logBuffer) warnings(t *testing.T) (list []string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.b.String()) {
		var f struct{ Level string }
		if err := json.Unmarshal([]byte(line), &f); err != nil {
			t.Fatalf("log line %q: %v", line, err)
		}
		if f.Level != "debug" && f.Level != "info" {
			list = append(list, line)
		}
	}
	return list
}

// runInBubble runs a subtest in a bubble of its own.
func runInBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// requireQueuedEvents ends the test if events do not stay in the queue. A check for their absence would always pass.
func (i *instance) requireQueuedEvents() {
	if i.endRun != nil {
		i.t.Fatal("a running cache empties its queue of events; use countEvents")
	}
}

// emitted returns the events of one type that the cache has emitted.
func (i *instance) emitted(typ EventType) []Event {
	i.requireQueuedEvents()
	i.events.mu.Lock()
	defer i.events.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(i.events.queue), func(e Event) bool { return e.Type != typ })
}

func (i *instance) wantEvents(typ EventType, want int) {
	i.t.Helper()
	if got := i.emitted(typ); len(got) != want {
		i.t.Errorf("events of the type %v = %+v, want %d of them", typ, got, want)
	}
}

// takeEvents empties the queue of events, and returns those of one type.
func (i *instance) takeEvents(typ EventType) (taken []Event) {
	i.requireQueuedEvents()
	q := i.events
	q.mu.Lock()
	defer q.mu.Unlock()

	for _, e := range q.queue {
		if e.Type == typ {
			taken = append(taken, e)
		}
	}
	q.queue = nil
	return taken
}

// wantNewEvents checks how many events of a type were emitted since the queue was last emptied, and empties it.
func (i *instance) wantNewEvents(typ EventType, want int, when string) {
	i.t.Helper()
	if got := i.takeEvents(typ); len(got) != want {
		i.t.Errorf("%s there are %d events %v, want %d", when, len(got), typ, want)
	}
}

// must ends the test if err is not nil.
func (i *instance) must(err error) {
	i.t.Helper()
	if err != nil {
		i.t.Fatal(err)
	}
}

// textMatches reports whether got contains want. An empty want matches only an empty text.
func textMatches(got, want string) bool {
	if want == "" {
		return got == ""
	}
	return strings.Contains(got, want)
}

// wantErrorText expects an error that contains the text, or no error if the text is empty.
func wantErrorText(t *testing.T, err error, text string) {
	t.Helper()
	got := ""
	if err != nil {
		got = err.Error()
	}
	if !textMatches(got, text) {
		t.Errorf("error = %v, want %q", err, text)
	}
}
