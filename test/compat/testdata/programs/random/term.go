package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// On a real instance each message is a story. The program asks the test to end a term, as with "please stop".

var termNumber = flag.Int("term", 1, "which term of the history to play on a real instance")

const poll = 50 * time.Millisecond

// setups take turns, so that few seeds cover them. Each lasts for two seeds, of which the test embeds one.
var setups = []options{
	{Resume: true},
	{},
	{Resume: true, Graceful: true, Remember: true},
	{Middleware: true, Graceful: true, Remember: true},
	{Resume: true, Graceful: true},
	{Resume: true, Remember: true},
	{Middleware: true},
	{Graceful: true},
	{Remember: true},
}

type term struct {
	*service
	round string
	// sending is locked while the source goes through its list, so that a resumed handler prints after it.
	sending sync.RWMutex
}

// playTerm repeats the messages of the earlier terms, sends new ones, and meets the end of the term during an effect.
// The context ends with the signal, or with the work of an embedded program.
func playTerm(ctx context.Context, p *profiler.Profiler) {
	luck := diceFor(*seed)
	ends := []string{"long-stop", luck.pick("kill kill short-stop long-stop"), "finish"}
	if luck.oneIn(2) {
		ends[0], ends[1] = ends[1], ends[0]
	}
	t := &term{
		service: newService(p, *seed, setups[*seed/2%len(setups)], os.Stdout),
		round:   fmt.Sprintf("the term after %v", ends[:*termNumber-1]),
	}
	if t.Resume {
		t.startResume(ctx)
	} else if *termNumber == 1 {
		t.evictSome(ctx)
	}
	t.awaitResume()
	t.sending.Lock()
	for _, id := range t.list() {
		d := t.delivery(id)
		d.send(ctx, d.handle)
	}
	t.sending.Unlock()
	t.awaitResume()

	switch end := ends[*termNumber-1]; end {
	case "finish":
		t.printSelections()
		if !t.Resume {
			t.repeatEvicted(ctx)
		}
		fmt.Println("please finish")
	case "kill":
		t.sendLast(ctx, func() {
			fmt.Println("please kill")
			select {}
		})
	case "short-stop":
		t.meetStop(ctx, p, 3)
	case "long-stop":
		t.meetStop(ctx, p, 150+luck.IntN(150))
	}
	<-ctx.Done()
}

// evictSome draws from more ids than the empty cache can keep, so the order of eviction decides which ones run again.
// They all end without a loose end, so no search of the master reads them.
func (t *term) evictSome(ctx context.Context) {
	luck, d := diceFor(t.seed, "eviction"), t.delivery("eviction")
	for range 300 {
		n := luck.IntN(150)
		_ = t.orders.Deliver(ctx, fmt.Sprint("drawn-", n), func(context.Context) error {
			d.print("the id %d runs", n)
			if n%4 == 0 {
				return profiler.Permanent(errDown)
			}
			return nil
		})
	}
}

// repeatEvicted fills the cache twice, which evicts all ended messages in whatever order, and sends them again.
func (t *term) repeatEvicted(ctx context.Context) {
	for i := range 200 {
		_ = t.orders.Deliver(ctx, fmt.Sprint("filler-", i), func(context.Context) error { return nil })
	}
	for _, id := range t.list() {
		d := t.delivery(id)
		d.send(ctx, d.handle)
	}
}

func (t *term) delivery(id string) delivery {
	return delivery{service: t.service, story: fmt.Sprint(t.seed, " ", id), id: id, round: t.round}
}

// list returns the messages of this term in a drawn order. They are too few to fill the cache, or chance would decide
// which are evicted: Resume ends messages in any order, and 0.6.0's search for loose ends uses their records.
func (t *term) list() (ids []string) {
	perTerm := 24
	if t.Resume {
		perTerm = 8
	}
	for i := range perTerm * *termNumber {
		ids = append(ids, fmt.Sprint("o-", i))
	}
	for earlier := 1; earlier < *termNumber; earlier++ {
		ids = append(ids, fmt.Sprint("last-", earlier))
		if resumesRefused := t.Resume && t.Graceful; !resumesRefused || t.Remember {
			ids = append(ids, fmt.Sprintf("refused-%d-0", earlier))
		}
	}
	diceFor(t.seed, t.round).Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids
}

// startResume returns once Resume has delivered a message, and so is known to the instance.
func (t *term) startResume(ctx context.Context) {
	probe, resumed := fmt.Sprint("probe-", *termNumber), make(chan struct{})
	go t.orders.Resume(ctx, func(ctx context.Context) error {
		if profiler.ID(ctx) == probe {
			close(resumed)
		} else {
			t.windUp(ctx)
		}
		return nil
	})
	_ = t.orders.Deliver(ctx, probe, func(context.Context) error { return errDown })
	<-resumed
}

// windUp handles a resumed message, and leaves no undo owed. Otherwise time would decide how often it is resumed.
func (t *term) windUp(ctx context.Context) {
	t.sending.RLock()
	defer t.sending.RUnlock()
	d, healthy := t.delivery(profiler.ID(ctx)), *t.service
	healthy.mishaps, d.service = "success", &healthy
	d.print("it is resumed in %s, with %+v", d.round, d.options)
	if strings.HasPrefix(d.id, "refused-") {
		return
	}
	_ = d.handle(ctx)
	for _, name := range undosOf(d.script()) {
		_ = d.undo(ctx, name)
	}
}

func (t *term) awaitResume() {
	for t.Resume && hasOrdersInFlight() {
		time.Sleep(poll)
	}
}

// sendLast sends the last message that the term begins. Its first effect calls meanwhile.
func (t *term) sendLast(ctx context.Context, meanwhile func()) {
	if !isEmbedded() { // The signal may come before or after the end of the handler.
		ctx = context.WithoutCancel(ctx)
	}
	d := t.delivery(fmt.Sprint("last-", *termNumber))
	d.send(ctx, func(ctx context.Context) error {
		_ = d.survive(func() error {
			return d.effect(ctx, "slow", func(context.Context) error { meanwhile(); return nil })
		})
		return d.handle(ctx)
	})
}

// meetStop sends n further messages during a planned stop.
func (t *term) meetStop(ctx context.Context, p *profiler.Profiler, n int) {
	sendRest := func() {
		for i := range n {
			d := t.delivery(fmt.Sprintf("refused-%d-%d", *termNumber, i))
			d.send(ctx, d.handle)
		}
	}
	t.sendLast(ctx, func() {
		if requestStop(p); isEmbedded() {
			<-ctx.Done()
		}
		if !t.Graceful {
			sendRest()
		}
	})
	if t.Graceful { // Its refusals wait for the signal, and that waits for the effect.
		<-ctx.Done()
		sendRest()
	}
}

// requestStop returns once a planned stop refuses effects.
func requestStop(p *profiler.Profiler) {
	_ = p.Workflow("probes").Deliver(context.Background(), "stop", func(ctx context.Context) error {
		request := sync.OnceFunc(func() { fmt.Println("please stop") })
		for permitted := true; permitted; time.Sleep(poll) {
			permitted = false
			_, _ = profiler.Effect(ctx, "probe", "", func(context.Context, string) (any, error) {
				permitted = true
				request()
				return nil, errDown
			})
		}
		return errDown
	})
}
