package runs

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
)

// The ways in which a lab is interrupted after a write.
const (
	diesKeeping = "master dies, all writes survive"
	diesLosing  = "master dies, only committed writes survive"
	programDies = "program dies"
	handsOver   = "hand-over"
	isCutOff    = "the network is cut, so the master commits nothing until its lease ends"
)

// labInFlight is how many runs fill the cache of a lab.
const labInFlight = 10_000

// lab runs package flow on an engine, in the time of a synctest bubble. Each master has a new cache, which begins with
// the writes that have survived.
type lab struct {
	t         *testing.T
	memory    int64
	workflows []flow.Definition
	faults    map[int]string // by the number of the write
	struck    chan string
	slow      atomic.Int64 // by how many nanoseconds commits are delayed

	mu        sync.Mutex // guards the fields below
	rand      *rand.Rand
	engine    *Engine
	log       []written
	committed int // entries of log
	writes    int
}

type written struct {
	key      string
	value    []byte
	inFlight bool
	n        uint64
}

func newLab(t *testing.T, seed uint64, faults map[int]string, workflows ...flow.Definition) *lab {
	return newLabWith(t, 256<<20, seed, faults, workflows...)
}

func newLabWith(t *testing.T, memory int64, seed uint64, faults map[int]string, workflows ...flow.Definition) *lab {
	l := &lab{t: t, memory: memory, workflows: workflows, faults: faults, struck: make(chan string, 9)}
	l.rand = rand.New(rand.NewPCG(seed, 1))
	l.elect()
	stop, done := l.launch(), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-t.Context().Done():
				stop(0)
				l.depose()
				return
			case how := <-l.struck:
				var patience time.Duration
				if how == handsOver {
					l.master().Drain()
					patience = 3 * time.Second
				}
				if how == isCutOff {
					time.Sleep(2 * time.Second)
				}
				if stop(patience); how != programDies {
					l.depose()
					l.jitter(time.Second)
					l.elect()
				}
				stop = l.launch()
			}
		}
	}()
	t.Cleanup(func() { <-done; time.Sleep(time.Second) })
	return l
}

func (l *lab) jitter(most time.Duration) {
	l.mu.Lock()
	d := time.Duration(l.rand.Int64N(int64(most)))
	l.mu.Unlock()
	time.Sleep(d)
}

func (l *lab) master() *Engine {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.engine
}

func (l *lab) depose() {
	l.master().End()
	time.Sleep(time.Millisecond)
	_ = l.master().cache().Close()
}

func (l *lab) elect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	host, began := cachetest.NewFabric(1).Host("a"), time.Now()
	c, err := cache.Open(cache.Config{
		Cluster: "lab", Name: "a", Network: host, Bind: netip.AddrPortFrom(host.Addr(), 0), MaxBytes: l.memory,
		MaxInFlight: labInFlight, Format: cache.Format{Awaited: codec.IsChildKey, PartPrefix: codec.NotePrefix},
		RingBytes: 1 << 20, Now: func() time.Duration { return time.Since(began) },
	})
	if err != nil || c.Promote(cache.Reign{Epoch: uint64(l.writes + 1), Instance: c.Instance()}) != nil {
		panic(err)
	}
	e := newOn(c, Config{Master: func() bool { return true }, Other: func() string { return "" }})
	put, dead := e.store.put, false
	isolated := false
	for _, w := range l.log {
		_, _ = put(context.Background(), w.key, w.value, w.inFlight)
	}
	e.store.put = func(ctx context.Context, key string, value []byte, inFlight bool) (cache.Pos, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if dead {
			return cache.Pos{}, cache.ErrNotMaster
		}
		at, err := put(ctx, key, value, inFlight)
		if isolated || errors.Is(err, cache.ErrNoMemory) {
			return at, err
		}
		l.log = append(l.log, written{key, append([]byte(nil), value...), inFlight, at.N})
		l.writes++
		how := l.faults[l.writes]
		if dead = how == diesKeeping || how == diesLosing; dead {
			e.End()
		}
		isolated = how == isCutOff
		if how == diesLosing || isolated {
			l.log = l.log[:l.committed]
		}
		if how != "" {
			l.struck <- how
		}
		return at, err
	}
	e.store.awaitCommit = func(_ context.Context, at cache.Pos) error {
		l.jitter(3 * time.Millisecond)
		time.Sleep(time.Duration(l.slow.Load()))
		l.mu.Lock()
		defer l.mu.Unlock()
		if dead || l.engine != e {
			return cache.ErrNotMaster
		}
		if isolated {
			return cache.ErrNoReplica
		}
		for l.committed < len(l.log) && l.log[l.committed].n <= at.N {
			l.committed++
		}
		return nil
	}
	l.engine, l.committed = e, len(l.log)
	e.Open()
}

// wire delays reports and answers, as a socket does, and drops those of a dead program.
type wire struct {
	*Engine
	lab   *lab
	alive context.Context
}

func (w wire) Report(ctx context.Context, r flowapi.Report) (flowapi.Answer, error) {
	if w.lab.jitter(2 * time.Millisecond); w.alive.Err() != nil {
		return flowapi.Answer{}, w.alive.Err()
	}
	defer w.lab.jitter(5 * time.Millisecond)
	return w.Engine.Report(ctx, r)
}

// launch starts the program. stop kills it if it has not ended within the given time.
func (l *lab) launch() (stop func(patience time.Duration)) {
	alive, kill := context.WithCancel(context.Background())
	ctx, leave := context.WithCancel(alive)
	e := l.master()
	h, err := flow.NewHost(flow.HostConfig{Workflows: l.workflows, Engine: wire{e, l, alive}, Leads: e.Leads})
	if err != nil {
		panic(err)
	}
	done := make(chan struct{})
	go func() { defer close(done); _ = h.Serve(ctx, alive) }()
	return func(patience time.Duration) {
		leave()
		time.AfterFunc(patience, kill)
		<-done
		h.Close()
	}
}

// insist repeats a request for up to an hour, until it returns true.
func (l *lab) insist(request func(context.Context, *Engine) bool) {
	for began := time.Now(); time.Since(began) < time.Hour && l.t.Context().Err() == nil; {
		ctx, cancel := context.WithTimeout(l.t.Context(), time.Second)
		done := request(ctx, l.master())
		if cancel(); done {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (l *lab) start(input string) {
	run := flowapi.Run{Workflow: "w", ID: "1", Input: []byte(input), Forward: true}
	l.insist(func(ctx context.Context, e *Engine) bool { return e.Start(ctx, run) == nil })
}

// outcome waits for the run that start has begun.
func (l *lab) outcome() string {
	var o flowapi.Outcome
	l.insist(func(ctx context.Context, e *Engine) bool {
		var err error
		o, err = e.Wait(ctx, named("1"))
		return err == nil && o.State != flowapi.Running && e.Leads()
	})
	return o.State + " " + string(o.Result) + o.Error
}
