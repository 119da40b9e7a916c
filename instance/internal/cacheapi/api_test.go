package cacheapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// openCache runs a cache on loopback until the test ends.
func openCache(t *testing.T, name string, change func(*cache.Config)) API {
	t.Helper()
	cfg := cache.Config{
		Cluster:       "test",
		Name:          name,
		Bind:          netip.MustParseAddrPort("127.0.0.1:0"),
		SocketTimeout: time.Second,
	}
	if change != nil {
		change(&cfg)
	}
	c, err := cache.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("the cache of %s has ended with an error: %v", name, err)
		}
	})
	return New(Config{
		Runs: func(string) bool { return false },

		TrustedSince: func() uint64 { return 0 },
		Cache:        c.Internal(),
		Status:       func() admin.Status { return admin.Status{} },
		Loss:         func() string { return "" },
	})
}

func promote(t *testing.T, a API) cache.Reign {
	t.Helper()
	r := cache.Reign{Epoch: 3, Instance: a.cfg.Cache.Instance()}
	if err := a.cfg.Cache.Promote(r); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestCacheAPI(t *testing.T) {
	a := openCache(t, "a", func(c *cache.Config) { c.MaxInFlight = 2 })
	promote(t, a)
	ctx := t.Context()
	m, err := mirror.Message{ID: "m-1", Workflow: "orders", Step: "publish", State: mirror.Done}.MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}
	put := func(key string, value []byte, inFlight bool) error {
		return a.Put(ctx, cache.DefaultName, key, value, inFlight)
	}
	for i, err := range []error{
		put("m-1", m, false), put("p/1", []byte("x"), true), put("p/2", nil, true), put("k\xff", []byte("v"), false),
	} {
		if err != nil {
			t.Fatalf("put %d has failed: %v", i, err)
		}
	}
	s := a.Stats()
	c, err := s.Named("")
	if err != nil || c.Entries != 4 || c.InFlight != 2 || s.Role != admin.RoleMaster || s.Copy != nil || s.Epoch != 3 ||
		s.Counters["puts"] != 4 {
		t.Errorf("stats: %+v, %v", s, err)
	}
	if got := cacheSection(a,
		admin.Status{},
	); got.Copy != nil || got.Name != cache.DefaultName || got.Entries != 4 || got.InFlight != 2 || got.Seq != s.Seq ||
		got.InSync == nil {
		t.Errorf("status: %+v", got)
	}
	list, err := a.List(cache.DefaultName, admin.CacheQuery{Limit: 10, State: "in-flight"})
	if err != nil || len(list) != 2 || list[0].Key != "p/1" || list[0].Size != 1 || list[0].Seq == 0 {
		t.Errorf("in flight: %+v, %v", list, err)
	}
	if list, err = a.List(cache.DefaultName,
		admin.CacheQuery{Limit: 10, Workflow: "orders"}); err != nil || len(list) != 1 ||
		list[0].Step != "publish" {
		t.Errorf("orders: %+v, %v", list, err)
	}
	if e, v, err := a.Get(cache.DefaultName, "m-1", false); err != nil || string(v) != string(m) || e.State != "done" {
		t.Errorf("get: %+v, %q, %v", e, v, err)
	}

	brief, cancel := context.WithTimeout(ctx, time.Millisecond)
	defer cancel()
	for _, tt := range []struct {
		what string
		err  error
		kind admin.Kind
		says string
	}{
		{"put without room", a.Put(brief, cache.DefaultName, "p/3", nil, true), admin.KindFull, "in flight"},
		{"put of a long key", put(strings.Repeat("k", cache.MaxKey+1), nil, false), admin.KindTooLarge, "1024"},
		{"put of a long value", put("k", make([]byte, cache.MaxValue+1), false), admin.KindTooLarge, ""},
		{"put into none", a.Put(ctx, "none", "k", nil, false), admin.KindUnknown, `no cache is named "none"`},
		{"get of none", get(a, cache.DefaultName, "none", false), admin.KindUnknown, `no entry "none"`},
		{"get of no orphan", get(a, cache.DefaultName, "m-1", true), admin.KindUnknown, `no orphan "m-1"`},
		{"remove of none", a.Remove(ctx, cache.DefaultName, "none"), admin.KindUnknown, "no entry"},
		{"remove", a.Remove(ctx, cache.DefaultName, "m-1"), "", ""},
		{"remove again", a.Remove(ctx, cache.DefaultName, "m-1"), admin.KindUnknown, ""},
		{"drop of no orphan", a.DropOrphans(ctx, cache.DefaultName, "p/1"), admin.KindUnknown, "no orphan"},
		{"watch of none", a.Watch(ctx, "none", nil), admin.KindUnknown, ""},
	} {
		if admin.KindOf(tt.err) != tt.kind || tt.err != nil && !strings.Contains(tt.err.Error(), tt.says) {
			t.Errorf("%s: %v (%s), want %s with %q", tt.what, tt.err, admin.KindOf(tt.err), tt.kind, tt.says)
		}
	}
}

// Who asks again for a removal that no slave confirmed is not told that the key
// is gone: it may come back.
func TestCacheAPIRemoveAgain(t *testing.T) {
	a := openCache(t, "a", func(c *cache.Config) {
		c.Caches = []cache.Spec{{Name: cache.DefaultName, Eternal: true, Synchronous: true}}
		c.WhenAlone = cache.AloneBlock
	})
	promote(t, a)
	n, err := a.cacheNamed(cache.DefaultName)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Write(t.Context(), "k", nil, true); err != nil {
		t.Fatal(err)
	}
	for _, which := range []string{"first", "second"} {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		if err := a.Remove(ctx, cache.DefaultName, "k"); admin.KindOf(err) != admin.KindTimeout {
			t.Errorf("the %s removal, with no slave in sync: %v", which, err)
		}
		cancel()
	}
}

func get(a API, name, key string, orphan bool) error {
	_, _, err := a.Get(name, key, orphan)
	return err
}

func TestCacheAPISlave(t *testing.T) {
	inStep := make(chan struct{}, 16)
	a := openCache(t, "a", func(c *cache.Config) {
		c.OnEvent = func(e cache.Event) {
			if e.Type == cache.EventInStep {
				inStep <- struct{}{}
			}
		}
	})
	b := openCache(t, "b", nil)

	// Without a master, the slave refuses a put, and its statistics name no master.
	if err := b.Put(t.Context(), cache.DefaultName, "k", nil, false); admin.KindOf(err) != admin.KindNotMaster ||
		!strings.Contains(err.Error(), "no master is known") {
		t.Errorf("a put without a master: %v", err)
	}
	if got := b.Stats(); got.Role != admin.RoleSlave || got.Copy == nil || got.Copy.Of != "" {
		t.Errorf("stats without a master: %+v", got)
	}

	// Instance a becomes master, and b follows it.
	r := promote(t, a)
	b.cfg.Status = func() admin.Status {
		return admin.Status{Master: &admin.Master{Name: "a", ID: r.Instance.String(), Address: "192.0.2.7:2710"}}
	}
	b.cfg.Cache.Follow(r, a.cfg.Cache.Addr())
	<-inStep

	// A watcher on the slave receives the master's puts.
	told := make(chan admin.CacheChange, 1)
	ended := make(chan error, 1)
	go func() {
		ended <- b.Watch(t.Context(), cache.DefaultName, func(changes []admin.CacheChange) bool {
			told <- changes[0]
			return false
		})
	}()

	// Watch does not signal that it has begun, so the master writes until a change arrives.
	for i, seen := 0, false; !seen; i++ {
		if err := a.Put(t.Context(), cache.DefaultName, fmt.Sprint("k", i), []byte("v"), true); err != nil {
			t.Fatal(err)
		}
		if err := a.cfg.Cache.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		select {
		case c := <-told:
			if c.Op != admin.OpPut || c.State != "in-flight" || c.Size != 1 || c.Seq == 0 {
				t.Errorf("change = %+v, want a numbered put of 1 byte in flight", c)
			}
			seen = true
		default:
		}
	}
	if err := <-ended; err != nil {
		t.Errorf("watch: %v", err)
	}

	// Both instances report that the slave is in sync.
	if got := b.Stats(); got.Copy == nil || got.Copy.Of != "a" || !got.Copy.Connected || got.Copy.Behind != 0 {
		t.Errorf("stats of the slave: %+v", got.Copy)
	}
	if got := a.Stats(); len(got.Slaves) != 1 || got.Slaves[0].Name != "b" || got.Slaves[0].Behind != 0 ||
		!got.Slaves[0].InStep {
		t.Errorf("stats of the master: %+v", got.Slaves)
	}
	for _, x := range []API{a, b} {
		got := cacheSection(x, x.cfg.Status())
		if !slices.Equal(got.InSync, []string{"b"}) || got.Seq != a.cfg.Cache.Pos().N {
			t.Errorf("status: %+v", got)
		}
	}

	// The slave serves reads from its own copy.
	if list, err := b.List(cache.DefaultName, admin.CacheQuery{Limit: 1}); err != nil || len(list) != 1 ||
		list[0].Key != "k0" {
		t.Errorf("the slave's list: %+v, %v", list, err)
	}

	// The slave refuses each kind of write, and names the master's address.
	for _, err := range []error{
		b.Put(t.Context(), cache.DefaultName, "k", nil, false),
		b.Remove(t.Context(), cache.DefaultName, "k0"),
		b.Remove(t.Context(), cache.DefaultName, "none"),
		b.DropOrphans(t.Context(), cache.DefaultName, "k0"),
	} {
		if admin.KindOf(err) != admin.KindNotMaster || err.Error() != "master is a on 192.0.2.7:2710: run it there" {
			t.Errorf("a write on the slave: %v", err)
		}
	}
}

// Pages in the order of the cache's own hold each entry once, and no more than
// was asked for.
func TestListInAnyOrder(t *testing.T) {
	a := openCache(t, "a", nil)
	promote(t, a)
	n, err := a.cfg.Cache.Named(cache.DefaultName)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]int{}
	for i := range 1000 {
		key := fmt.Sprint("k", i)
		if err := n.Put(t.Context(), key, nil); err != nil {
			t.Fatal(err)
		}
		want[key] = 1
	}
	q := admin.CacheQuery{Limit: 70, Order: a.Stats().Order}
	got := map[string]int{}
	for {
		page, err := a.List(cache.DefaultName, q)
		if err != nil || len(page) > q.Limit {
			t.Fatalf("%d entries, %v", len(page), err)
		}
		for _, e := range page {
			got[e.Key]++
			q.After = e.Key
		}
		if len(page) < q.Limit {
			break
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("%d entries, want each of %d once", len(got), len(want))
	}
}

// The lowest keys are kept whatever their order, and no key is split.
func TestLowest(t *testing.T) {
	var keys []string
	for i := range 3000 {
		keys = append(keys, fmt.Sprintf("%04d", i*7919%3000/2)) // each twice
	}
	for _, limit := range []int{1, 2, 7, 100, 2999, 3000, 10_000} {
		l := entryPage{limit: limit}
		for _, k := range keys {
			l.add(&cache.Entry{Key: k}, &admin.CacheQuery{})
		}
		l.sortAndTrim()
		got := l.entries
		want := min((limit+1)/2*2, 3000)
		byKey := func(a, b pageEntry) int { return cmp.Compare(a.key, b.key) }
		if len(got) != want || !slices.IsSortedFunc(got, byKey) ||
			got[0].Key != "0000" || got[len(got)-1].Key != fmt.Sprintf("%04d", want/2-1) {
			t.Errorf("limit %d: %d entries from %s to %s, want %d", limit, len(got), got[0].Key, got[len(got)-1].Key,
				want)
		}
	}
}

// An instance whose cache gossip does not know is told of: it may hold a copy.
func TestCompareTellsOfSilent(t *testing.T) {
	a := openCache(t, "a", func(cfg *cache.Config) {
		cfg.Caches = []cache.Spec{{Name: cache.DefaultName}, {Name: "local", LocalPuts: true}}
	})
	promote(t, a)
	a.cfg.Status = func() admin.Status {
		return admin.Status{Missing: []string{"away"}, Peers: []admin.Peer{{Name: "silent", ID: "01"}}}
	}
	all, err := a.Compare(t.Context(), cache.DefaultName)
	if err != nil {
		t.Fatal(err)
	}
	var told []string
	for _, c := range all.Copies {
		told = append(told, c.Instance+c.Fault)
	}
	if want := []string{
		"a",
		"awayits cache is not heard of",
		"silentits cache is not heard of",
	}; !all.Equal ||
		!slices.Equal(told, want) {
		t.Errorf("equal %v, copies %q", all.Equal, told)
	}
	for name, want := range map[string]admin.Kind{"none": admin.KindUnknown, "local": admin.KindRefused} {
		if _, err := a.Compare(t.Context(), name); admin.KindOf(err) != want {
			t.Errorf("comparing %s returns %v, want the kind %s", name, err, want)
		}
	}
}

// The master knows what runs here, and so what is left to do with the rest.
func TestListAdvises(t *testing.T) {
	a := openCache(t, "a", nil)
	a.cfg.Runs = func(id string) bool { return id == "runs" }
	promote(t, a)
	publish := func(name string, phase profiler.Phase) mirror.Step {
		return mirror.Step{Name: name, Kind: profiler.Producer, Phase: phase, Attempt: 1}
	}
	want := map[string]string{"plain": admin.TodoLook}
	if err := a.Put(t.Context(), cache.DefaultName, "plain", nil, true); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		id, todo string
		steps    []mirror.Step
	}{
		{"runs", admin.TodoWait, []mirror.Step{publish("p", profiler.Started)}},
		{"not begun", admin.TodoRepeat, nil},
		{"begun", admin.TodoCheck, []mirror.Step{publish("p", profiler.Started)}},
		{"published", admin.TodoFinish, []mirror.Step{publish("p", profiler.Completed)}},
		{"published at last", admin.TodoFinish, []mirror.Step{
			publish("p", profiler.Failed), publish("p", profiler.Completed),
		}},
		{"a second parcel", admin.TodoCheck, []mirror.Step{
			publish("p", profiler.Completed), publish("p", profiler.Started),
		}},
		{"one of two", admin.TodoCheck, []mirror.Step{publish("p", profiler.Completed), publish("q", profiler.Failed)}},
	} {
		m, err := mirror.Message{
			ID:       tt.id,
			Workflow: "w",
			State:    mirror.InFlight,
			Attempts: 1,
			Steps:    tt.steps,
			Epoch:    2,
			Instance: "b",
		}.MarshalBinary()
		if err == nil {
			err = a.Put(t.Context(), cache.DefaultName, tt.id, m, true)
		}
		if err != nil {
			t.Fatal(err)
		}
		want[tt.id] = tt.todo
	}
	list := func() map[string]string {
		all, err := a.List(cache.DefaultName, admin.CacheQuery{Limit: 100})
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]string{}
		for _, e := range all {
			got[e.Key] = e.Todo
		}
		return got
	}
	for since, todo := range map[uint64]string{0: admin.TodoRepeat, 2: admin.TodoRepeat, 3: admin.TodoCheck} {
		a.cfg.TrustedSince = func() uint64 { return since }
		want["not begun"] = todo
		if got := list(); !maps.Equal(got, want) {
			t.Errorf("trusted since %d: got %v, want %v", since, got, want)
		}
	}
	a.cfg.Cache.Release() // a slave does not know what runs
	if got := list(); got["runs"] != "" || len(got) != len(want) {
		t.Errorf("a slave says %v", got)
	}
}

// cacheSection returns what the status says about the cache of a.
func cacheSection(a API, rest admin.Status) *admin.Cache {
	f := diagnose.Facts{Cache: a.cfg.Cache.Status(), CacheLoss: a.cfg.Loss(), Settings: &config.Settings{}}
	return f.CacheSection(rest)
}

func TestListLastChanges(t *testing.T) {
	a := openCache(t, "a", nil)
	promote(t, a)
	for _, m := range []mirror.Message{
		{ID: "of a machine whose clock is ahead", Instance: "c", Updated: 99_000},
		{ID: "too old", Instance: "b", Updated: 7_999},
		{ID: "recent", Instance: "b", Updated: 8_000},
		{ID: "newest", Instance: "b", Updated: 10_000},
	} {
		m.State = mirror.Done
		value, err := m.MarshalBinary()
		if err == nil {
			err = a.Put(t.Context(), cache.DefaultName, m.ID, value, false)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := a.Put(t.Context(), cache.DefaultName, "no message", nil, false); err != nil {
		t.Fatal(err)
	}
	list, err := a.List(cache.DefaultName, admin.CacheQuery{Limit: 10, LastMs: 2000})
	if err != nil || len(list) != 2 || list[0].Key != "newest" || list[1].Key != "recent" {
		t.Errorf("got %+v, %v, want the entries newest and recent", list, err)
	}
}
