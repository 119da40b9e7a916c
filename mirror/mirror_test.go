package mirror

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/leaks"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leaks.Gossip()...) }

// side is a cache with the mirror and the hooks over it.
type side struct {
	*Mirror
	cache    *cache.Cache
	profiler *profiler.Profiler
	stop     func()
	open     atomic.Bool // the guard
	ending   atomic.Pointer[time.Time]
	inStep   chan struct{}
}

func start(t *testing.T, name string, change func(*cache.Config)) *side {
	t.Helper()
	s := &side{inStep: make(chan struct{}, 16)}
	s.open.Store(true)

	cfg := cache.Config{
		Cluster: "test", Name: name, Bind: netip.MustParseAddrPort("127.0.0.1:0"), SocketTimeout: time.Second,
		Format: Format(),
		OnEvent: func(e cache.Event) {
			if e.Type == cache.EventInStep {
				s.inStep <- struct{}{}
			}
		},
	}

	if change != nil {
		change(&cfg)
	}
	var err error
	if s.cache, err = cache.Open(cfg); err != nil {
		t.Fatal(err)
	}

	s.Mirror, err = New(Config{
		Cache: s.cache, Interrupted: func(at time.Time) bool { e := s.ending.Load(); return e != nil && at.After(*e) },
		Guard: func() (bool, time.Duration) { return s.open.Load(), boottime.Now() + time.Minute },
	})
	if err != nil {
		t.Fatal(err)
	}

	s.profiler, err = profiler.New(profiler.Config{Plugins: []profiler.Plugin{s.Mirror}, Overflow: profiler.Block, Payload: true, MaxPayload: 4 << 20})
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for _, run := range []func(context.Context) error{s.profiler.Run, s.cache.Run} {
		wg.Go(func() {
			if err := run(ctx); err != nil {
				t.Error(err)
			}
		})
	}

	for errors.Is(s.profiler.Flush(ctx), profiler.ErrNotRunning) {
		runtime.Gosched()
	}
	s.stop = sync.OnceFunc(func() { cancel(); wg.Wait() })
	t.Cleanup(s.stop)
	return s
}

func (s *side) promote(t *testing.T, epoch uint64) {
	t.Helper()
	if err := s.cache.Promote(cache.Reign{Epoch: epoch, Instance: s.cache.Instance()}); err != nil {
		t.Fatal(err)
	}
}

// follow makes s a slave of m and waits until it is in sync.
func (s *side) follow(t *testing.T, m *side, epoch uint64) {
	t.Helper()
	s.cache.Follow(cache.Reign{Epoch: epoch, Instance: m.cache.Instance()}, m.cache.Addr())
	select {
	case <-m.inStep:
	case <-time.After(20 * time.Second):
		t.Fatal("the slave does not come in sync")
	}
}

// settled waits until all that the hooks told is in the caches.
func (s *side) settled(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	s.ledger.NewSession().Close() // This saves the records that wait for their timer.
	if err := s.cache.Flush(ctx); err != nil && !errors.Is(err, cache.ErrNoReplica) {
		t.Fatal(err)
	}
}

func synchronous(cfg *cache.Config) {
	cfg.Caches = []cache.Spec{{Name: cache.DefaultName, Eternal: true, Synchronous: true}}
}

var modes = map[string]func(*cache.Config){"asynchronous": nil, "synchronous": synchronous}

// What a master's hooks tell is what its successor knows.
func TestHandOver(t *testing.T) {
	for name, mode := range modes {
		t.Run(name, func(t *testing.T) {
			a, b := start(t, "a", mode), start(t, "b", mode)
			a.promote(t, 1)
			b.follow(t, a, 1)
			p := a.profiler
			orders := p.Workflow("orders", profiler.Again())
			validate, publish := p.Service("validate"), p.Producer("publish")
			ctx := t.Context()
			broken := errors.New("no stock")

			if err := orders.Do(ctx, "good", func(ctx context.Context) error {
				return publish.Do(ctx, "", func(context.Context) error { return nil })
			}); err != nil {
				t.Fatal(err)
			}
			if err := orders.Do(ctx, "bad", func(context.Context) error { return broken }); !errors.Is(err, broken) {
				t.Fatal(err)
			}
			first, _, _ := orders.BeginPayload(ctx, "z-first", []byte("bytes"))
			_, _, _ = validate.Begin(first, "")
			second, _, _ := orders.Begin(ctx, "a-second")
			_, _, _ = publish.Begin(second, "")
			third, span, _ := orders.Begin(ctx, "third")
			_, sent, _ := publish.Begin(third, "")
			sent.End(nil)
			now := time.Now()
			a.ending.Store(&now) // what fails now is not finished
			interrupted := context.Canceled
			span.End(&interrupted)
			a.settled(t)

			a.stop()
			b.promote(t, 2)
			for id, want := range map[string]bool{"good": true, "bad": false, "z-first": false, "a-second": false, "unknown": false} {
				if got := b.Seen(id); got != want {
					t.Errorf("seen %s: %v", id, got)
				}
			}
			if m, ok := b.Get("bad"); !ok || m.State != Failed || m.Error != "no stock" {
				t.Errorf("bad: %+v", m)
			}
			left := b.InFlight()
			var got []string
			for i := range left {
				got = append(got, fmt.Sprint(left[i].ID, " ", left[i].Step, " doubt ", left[i].Doubt(""), " published ", left[i].Published("")))
			}
			want := []string{
				"z-first validate doubt false published false",
				"a-second publish doubt true published false",
				"third publish doubt false published true",
			}
			if strings.Join(got, "\n") != strings.Join(want, "\n") {
				t.Fatalf("in flight, in order of their start:\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
			if string(left[0].Payload) != "bytes" || left[0].Epoch != 1 || left[0].Attempts != 1 || time.Since(time.UnixMilli(left[0].Started)) > time.Minute {
				t.Errorf("first message = %+v, want its payload, and one recent attempt in epoch 1", left[0])
			}
			if open := left[0].Open(); len(open) != 1 || open[0].Name != "validate" || open[0].Kind != profiler.Service {
				t.Errorf("open: %+v", open)
			}

			// The successor does what is left to do.
			orders = b.profiler.Workflow("orders", profiler.Again())
			if err := orders.Do(ctx, "z-first", func(context.Context) error { return nil }); err != nil {
				t.Fatal(err)
			}
			_, _, _ = orders.Begin(ctx, "a-second")
			b.settled(t)
			if err := b.Settle("third", Done); err != nil {
				t.Error(err)
			}
			left = b.InFlight()
			if len(left) != 1 || left[0].ID != "a-second" || left[0].Attempts != 2 || left[0].Epoch != 2 || !left[0].Doubt("publish") {
				t.Errorf("left: %+v, want the second, whose doubt stays", left)
			}
			if !b.Seen("z-first") || !b.Seen("third") {
				t.Error("what was done is not seen")
			}
			if err := b.Settle("a-second", Done); err == nil {
				t.Error("a message that runs here can be settled")
			}
		})
	}
}

// What an earlier reign began is not written over what came since.
func TestReset(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(t, 1)
	ctx, span, _ := a.profiler.Workflow("orders", profiler.Again()).Begin(t.Context(), "m")
	a.settled(t)
	a.Reset()
	if err := a.Settle("m", Done); err != nil {
		t.Fatal(err)
	}
	_, v, _ := a.profiler.Service("validate").Begin(ctx, "")
	v.End(nil)
	a.settled(t)
	if !a.Seen("m") {
		t.Error("a step of an earlier reign counts")
	}
	span.End(nil)
}

// Entries that no hooks wrote are in flight too.
func TestForeign(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(t, 1)
	named, err := a.cache.Named(cache.DefaultName)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(named.PutInFlight(t.Context(), "k", []byte("text")), named.Put(t.Context(), "other", []byte("text"))); err != nil {
		t.Fatal(err)
	}
	left := a.InFlight()
	if len(left) != 1 || left[0].ID != "k" || left[0].State != InFlight || string(left[0].Payload) != "text" || a.Seen("other") {
		t.Errorf("in flight %+v", left)
	}
	if _, ok := a.Get("k"); ok {
		t.Error("text is a message")
	}
}

func TestNewRefuses(t *testing.T) {
	if _, err := New(Config{}); err == nil {
		t.Error("no cache is no fault")
	}
	a := start(t, "a", nil)
	if _, err := New(Config{Cache: a.cache, Name: "unknown"}); !errors.Is(err, cache.ErrUnknown) {
		t.Errorf("unknown cache: %v", err)
	}
	if err := a.Settle("m", InFlight); err == nil {
		t.Error("in flight is no end")
	}
}

// Many messages at once, with producers: each ends as it should, and none is left.
func TestMany(t *testing.T) {
	for name, mode := range modes {
		t.Run(name, func(t *testing.T) {
			a, b := start(t, "a", mode), start(t, "b", mode)
			a.promote(t, 1)
			b.follow(t, a, 1)
			p := a.profiler
			orders := p.Workflow("orders", profiler.Again())
			validate, publish := p.Service("validate"), p.Producer("publish")
			const workers = 8
			each := system.Count(40, 200)
			var wg sync.WaitGroup

			for w := range workers {
				wg.Go(func() {
					for i := range each {
						id := fmt.Sprintf("%d-%d", w, i)
						for run := range 1 + i%2 { // every other one twice
							err := orders.Do(t.Context(), id, func(ctx context.Context) error {
								_ = validate.Do(ctx, "", func(context.Context) error { return nil })
								return publish.Do(ctx, "", func(context.Context) error {
									if m, ok := b.Get(id); !ok || m.State != InFlight || !m.Doubt("publish") {
										t.Errorf("%s, run %d: the slave knows %+v", id, run, m)
									}
									return nil
								})
							})
							if err != nil {
								t.Error(err)
							}
						}
					}
				})
			}

			wg.Wait()
			a.settled(t)
			for w := range workers {
				for i := range each {
					m, ok := b.Get(fmt.Sprintf("%d-%d", w, i))
					if !ok || m.State != Done || m.Attempts != uint32(1+i%2) || len(m.Steps) > 0 {
						t.Fatalf("message %d-%d = %+v, want done after %d attempts, without steps", w, i, m, 1+i%2)
					}
				}
			}

			if left, st := b.InFlight(), a.Stats(); len(left) > 0 || st.InFlight > 0 {
				t.Errorf("%d in flight, stats %+v", len(left), st)
			}
		})
	}
}

// pair returns a master and its slave.
func pair(t *testing.T) (a, b *side) {
	a, b = start(t, "a", nil), start(t, "b", nil)
	a.promote(t, 1)
	b.follow(t, a, 1)
	return a, b
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func succeed(context.Context) error { return nil }

func TestEventsWithoutRecordsAreLoggedOnce(t *testing.T) {
	s := start(t, "a", nil)
	forwardedTo, err := New(Config{Cache: s.cache})
	if err != nil {
		t.Fatal(err)
	}

	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	for _, step := range []struct {
		mirror *Mirror
		want   int
	}{{s.Mirror, 0}, {forwardedTo, 1}, {forwardedTo, 1}} {
		step.mirror.Observe(nil)
		if got := strings.Count(logged.String(), "no message is recorded"); got != step.want {
			t.Errorf("the log has %d errors, want %d", got, step.want)
		}
	}
}

// recordOfMessage returns the record in a message.
func recordOfMessage(m Message) *record.Record { return new(new(m.envelope()).Record()) }
