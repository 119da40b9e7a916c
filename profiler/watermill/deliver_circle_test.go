package watermill

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	wm "github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill/components/requeuer"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
	"github.com/ThreeDotsLabs/watermill/pubsub/gochannel"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter/adaptertest"
)

// queues is a broker that delivers the next message of a topic only after the previous one has ended.
type queues map[string]shelf

func (queues) Close() error { return nil }

func (q queues) Publish(topic string, messages ...*message.Message) error {
	return q[topic].Publish(topic, messages...)
}

func (q queues) Subscribe(ctx context.Context, topic string) (<-chan *message.Message, error) {
	out := make(chan *message.Message, 1)
	go func() {
		defer close(out)
		for ctx.Err() == nil {
			select {
			case m := <-q[topic]:
				q.offer(ctx, topic, m, out)
			case <-ctx.Done():
			}
		}
	}()
	return out, nil
}

// offer delivers a message, and puts it back unless it is acked.
func (q queues) offer(ctx context.Context, topic string, m *message.Message, out chan<- *message.Message) {
	sent := m.Copy()
	sent.SetContext(ctx)
	out <- sent

	select {
	case <-sent.Acked():
		return
	case <-sent.Nacked():
	case <-ctx.Done():
	}
	q[topic] <- m
}

// roundabout is a router in virtual time, whose Requeuer moves the topic poison back to the topic orders.
type roundabout struct {
	// isConcurrent replaces queues with a broker that delivers concurrently.
	isConcurrent bool
	// isApart puts the Requeuer on a router of its own.
	isApart bool
	// delay is that of the Requeuer, and timeout that of an outer Timeout.
	delay, timeout time.Duration
	options        Options

	t      *testing.T
	queues queues
	master *adaptertest.Master
	stop   func()
	logged strings.Builder
	// moves counts the Requeuer's moves, and shipped receives a value for each success of the handler.
	moves   atomic.Int64
	shipped chan struct{}
	// isFixed lets the declined orders succeed.
	isFixed atomic.Bool
	// sending holds the Requeuer back during a send, so that no order begins its second lap ahead of another's first.
	sending sync.RWMutex
}

func (r *roundabout) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *roundabout) start(t *testing.T) {
	r.t = t
	r.shipped = make(chan struct{}, 1000)
	r.queues = queues{"orders": make(shelf, 1000), "poison": make(shelf, 1000), "final": make(shelf, 1000)}

	before := log.Writer()
	log.SetOutput(&r.logged)
	t.Cleanup(func() { log.SetOutput(before) })

	r.master = adaptertest.NewMaster()
	t.Cleanup(r.master.Ledger().End)
	r.startProgram()
}

func (r *roundabout) startProgram() {
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{r.master}})
	r.check(err)

	var broker interface {
		message.Publisher
		message.Subscriber
	} = r.queues
	if r.isConcurrent {
		broker = gochannel.NewGoChannel(gochannel.Config{}, nil)
	}
	r.options.Publisher = broker
	r.options.PoisonTopic = cmp.Or(r.options.PoisonTopic, "poison")

	router := message.NewDefaultRouter(wm.NopLogger{})
	poisonQueue, _ := middleware.PoisonQueue(broker, "poison") // Only an empty topic is an error.
	router.AddMiddleware(poisonQueue)
	if r.timeout > 0 {
		router.AddMiddleware(middleware.Timeout(r.timeout))
	}
	router.AddMiddleware(Deliver(p.Workflow("orders"), r.options))
	router.AddConsumerHandler("ship", "orders", broker, r.ship)

	requeuersRouter := router
	if r.isApart {
		requeuersRouter = message.NewDefaultRouter(wm.NopLogger{})
	}
	_, err = requeuer.NewRequeuer(requeuer.Config{
		Router:               requeuersRouter,
		Subscriber:           broker,
		SubscribeTopic:       "poison",
		Publisher:            broker,
		GeneratePublishTopic: r.countMove,
		Delay:                r.delay,
	}, nil)
	r.check(err)

	r.stop = runInVirtualTime(router)
	r.t.Cleanup(r.stop)
	if r.isApart {
		r.t.Cleanup(runInVirtualTime(requeuersRouter))
	}
}

func (r *roundabout) countMove(requeuer.GeneratePublishTopicParams) (string, error) {
	if r.moves.Add(1) > 5000 {
		time.Sleep(time.Second) // A message that spins would stop the virtual time.
	}

	r.sending.RLock()
	defer r.sending.RUnlock()
	return "orders", nil
}

// ship fails a broken order each time, a flaky order twice, and then a declined one for good.
func (r *roundabout) ship(m *message.Message) error {
	if strings.Contains(m.UUID, "broken") {
		return errDown
	}
	if strings.Contains(m.UUID, "flaky") && m.Metadata.Get(requeuer.RetriesKey) < "2" {
		return errDown
	}
	if strings.Contains(m.UUID, "declined") && !r.isFixed.Load() {
		return errRejected
	}

	r.shipped <- struct{}{}
	return nil
}

func (r *roundabout) send(kind string, n int) {
	r.sending.Lock()
	defer r.sending.Unlock()

	for i := range n {
		r.check(r.options.Publisher.Publish("orders", message.NewMessage(fmt.Sprint(kind, "-", i), nil)))
	}
}

func (r *roundabout) wantShippedAfter(kind string, want time.Duration) {
	r.t.Helper()
	began := time.Now()
	r.send(kind, 1)
	<-r.shipped

	if got := time.Since(began).Truncate(time.Second); got != want {
		r.t.Errorf("a %s order took %v, want %v", kind, got, want)
	}
}

func (r *roundabout) wantCircling(want int) {
	r.t.Helper()
	got := 0
	for _, c := range r.master.Notices().Circles() {
		got += c.Count
	}
	if got != want {
		r.t.Errorf("circling messages = %d, want %d", got, want)
	}
}

// settled is long enough for a lap of 30 messages, and ends in the middle of a pause.
const settled = time.Minute + 550*time.Millisecond

func TestEachLapHasOnePause(t *testing.T) {
	idOfEachMove := func(m *message.Message) string {
		if message.HandlerNameFromCtx(m.Context()) != "requeuer" {
			return ""
		}
		return m.UUID + "/" + m.Metadata.Get(requeuer.RetriesKey)
	}

	for name, c := range map[string]struct {
		*roundabout
		wantMoves int64
		wantTook  time.Duration
	}{
		"on the router":       {roundabout: &roundabout{}, wantMoves: 10},
		"with a delay":        {roundabout: &roundabout{delay: time.Second}, wantMoves: 10},
		"with a timeout":      {roundabout: &roundabout{timeout: time.Second / 20}, wantMoves: 10},
		"with ids for moves":  {roundabout: &roundabout{options: Options{ID: idOfEachMove}}, wantMoves: 10},
		"on a concurrent bus": {roundabout: &roundabout{isConcurrent: true}, wantMoves: 300},
		"on another router":   {roundabout: &roundabout{isApart: true}, wantMoves: 10, wantTook: 29 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c.start(t)
				c.send("declined", 30)
				time.Sleep(settled)
				c.wantCircling(30)

				before := c.moves.Load()
				time.Sleep(10 * time.Second)
				if got := c.moves.Load() - before; got != c.wantMoves {
					t.Errorf("moves in 10 s = %d, want %d", got, c.wantMoves)
				}
				c.wantShippedAfter("healthy", c.wantTook)
			})

			if got := strings.Count(c.logged.String(), "for good circle"); got != 1 {
				t.Errorf("warnings of the circle = %d, want 1", got)
			}
		})
	}
}

// wantMoves waits for some time, and checks how often the Requeuer has moved a message meanwhile.
func (r *roundabout) wantMoves(within time.Duration, atLeast, atMost int64) {
	r.t.Helper()
	before := r.moves.Load()
	time.Sleep(within)
	if got := r.moves.Load() - before; got < atLeast || got > atMost {
		r.t.Errorf("moves in %v = %d, want %d to %d", within, got, atLeast, atMost)
	}
}

func TestCirclingOrdersShareTheirPauseOnlyAheadOfARetry(t *testing.T) {
	for _, c := range []struct {
		declined int
		wantLap  time.Duration
	}{
		{declined: 1, wantLap: time.Second},
		{declined: 5, wantLap: time.Second},
		{declined: 20, wantLap: 2 * time.Second},
		{declined: 300, wantLap: 30 * time.Second},
	} {
		t.Run(fmt.Sprint(c.declined), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var r roundabout
				r.start(t)
				r.send("declined", c.declined)
				time.Sleep(settled)
				r.wantMoves(time.Minute, 60, 60)

				// The Requeuer first ends the pause that it has begun.
				began := time.Now()
				r.send("flaky", 1)
				<-r.shipped
				if got, limit := time.Since(began), 2*(2*failurePause+c.wantLap); got > limit {
					t.Errorf("two retries took %v, want at most %v", got, limit)
				}

				r.wantMoves(time.Minute, 59, 61)
			})
		})
	}
}

func TestEndlessRetriesCauseAtMostTenMovesASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r roundabout
		r.start(t)
		r.send("declined", 100)
		r.send("broken", 1)
		time.Sleep(settled)
		r.wantMoves(time.Minute, 400, 610)
	})
}

func TestRequeuerDoesNotPauseAfterAnOrdinaryError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r roundabout
		r.start(t)
		r.wantShippedAfter("flaky", 2*failurePause)
		r.wantCircling(0)
	})
}

func TestRestartNeitherDoublesCirclingOrdersNorDelaysOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r roundabout
		r.start(t)
		r.send("declined", 15)
		r.send("declined", 15) // These are duplicates.
		time.Sleep(settled)
		r.wantCircling(15)

		r.stop()
		if got := len(r.queues["orders"]) + len(r.queues["poison"]); got != 30 {
			t.Errorf("messages in the broker after the stop = %d, want 30", got)
		}

		r.startProgram()
		synctest.Wait()
		r.wantShippedAfter("healthy", 0)
	})
}

func TestAnotherPoisonTopicEndsTheCircle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r roundabout
		r.start(t)
		r.send("declined", 900) // A lap takes longer than a minute.
		time.Sleep(time.Minute + settled)
		r.wantCircling(900)

		r.stop()
		r.options.PoisonTopic = "final"
		r.startProgram()
		time.Sleep(32 * time.Minute)
		r.wantCircling(0)

		// This order has been requeued when it fails for good, but does not come back after that.
		r.send("flaky and declined", 1)
		time.Sleep(10 * time.Second)
		r.wantCircling(0)
		if got := len(r.queues["final"]); got != 901 {
			t.Errorf("messages in the new poison topic = %d, want 901", got)
		}
	})
}

func TestRetryEndsTheCircle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r roundabout
		r.start(t)
		r.send("declined", 3)
		synctest.Wait()
		r.wantCircling(3) // The first lap has no pause.

		r.isFixed.Store(true)
		r.check(r.master.Ledger().Retry("ship/declined-1"))
		<-r.shipped
		synctest.Wait()
		r.wantCircling(2)
	})
}

func TestCircleIsBounded(t *testing.T) {
	var c circle
	for i := range 5 * maxTracks {
		c.notePoisoning(message.NewMessage(fmt.Sprint(i), nil))
	}
	if got := len(c.tracks); got != maxTracks {
		t.Errorf("tracks = %d, want %d", got, maxTracks)
	}
}
