//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/bench/failover/stamp"
)

// This file counts the effects that are repeated because the master's machine has paused.

const (
	// effectsFile is the receiver of a cluster's effects. It has a line with the key of each call.
	effectsFile = "effects"
	// maxEffectTime limits the random duration of an effect, which is at least half of it.
	maxEffectTime = 10 * time.Second
)

// repeatSeries is all pauses of a master whose service has a fixed number of deliveries in progress.
type repeatSeries struct {
	series
	deliveries int
	repeats    map[time.Duration]int // by the length of the pause
}

// countRepeats returns a section for the page of pauses. It fails if a pause up to promisedPause repeats an effect.
func (b *bench) countRepeats(ctx context.Context, runs int) (section string, _ error) {
	var all []*repeatSeries
	var running sync.WaitGroup
	for _, deliveries := range []int{1, 1000} {
		s := &repeatSeries{deliveries: deliveries, repeats: map[time.Duration]int{}}
		s.victim = theMaster
		s.restarts = map[time.Duration]int{}
		s.c = contender{
			slug:     fmt.Sprint("deliveries-", deliveries),
			interval: advisedDelay,
			peer:     interlok{delay: advisedDelay, retries: advisedRetries, asInit: true, deliveries: deliveries},
		}

		all = append(all, s)
		running.Go(func() { s.err = s.countRepeats(ctx, b, runs) })
	}
	running.Wait()

	var faulty []error
	for _, s := range all {
		faulty = append(faulty, s.err)
		for _, length := range pauseLengths {
			if n := s.repeats[length]; n > 0 && length <= promisedPause {
				faulty = append(faulty, fmt.Errorf("%s: pauses of %v have repeated %d effects", s.c.slug, length, n))
			}
		}
	}
	return repeatsSection(all, runs), errors.Join(faulty...)
}

// countRepeats starts a cluster, and makes each pause so many times.
func (s *repeatSeries) countRepeats(ctx context.Context, b *bench, runs int) error {
	c := b.newCluster(filepath.Join(b.dir, s.c.slug))
	defer c.close()
	c.actor = c.self
	if err := s.startSlowly(ctx, c); err != nil {
		return err
	}

	counted := 0
	for _, length := range pauseLengths {
		for run := range runs {
			if err := s.disturb(ctx, c, length, latest*float64(run+1)/float64(runs)); err != nil {
				return fmt.Errorf("pause of %v: %w", length, err)
			}
		}

		// A service that was restarted repeats its effects only when it works again.
		if _, err := s.awaitHealth(ctx, c); err != nil {
			return err
		}
		repeats, err := s.readRepeats(c)
		if err != nil {
			return err
		}
		s.repeats[length] = repeats - counted
		counted = repeats
	}
	return nil
}

// readRepeats returns how many calls the receiver has had with a key that it knew already.
func (s *repeatSeries) readRepeats(c *cluster) (int, error) {
	text, err := os.ReadFile(filepath.Join(c.dir, effectsFile))
	if err != nil {
		return 0, err
	}

	keys := slices.Sorted(strings.FieldsSeq(string(text)))
	distinct := len(slices.Compact(keys))
	if distinct < s.deliveries {
		return 0, fmt.Errorf("only %d of %d deliveries have begun an effect", distinct, s.deliveries)
	}
	return len(keys) - distinct, nil
}

func repeatsSection(all []*repeatSeries, runs int) string {
	var page strings.Builder
	p := func(format string, args ...any) { fmt.Fprintf(&page, format, args...) }

	p("\n## Repeated effects\n\nEach cell has the number of repeated effects, and then that of restarts, "+
		"in %d pauses of a master with the advised lease.\n\n| deliveries in progress |", runs)
	for _, length := range pauseLengths {
		p(" %v s |", length.Seconds())
	}
	p(" longest overrun of a pause |\n|%s\n", strings.Repeat("---|", len(pauseLengths)+2))

	for _, s := range all {
		p("| %d |", s.deliveries)
		for _, length := range pauseLengths {
			if n, isMeasured := s.repeats[length]; isMeasured {
				p(" %d/%d |", n, s.restarts[length])
			} else {
				p(" not measured |")
			}
		}
		p(" %d ms |\n", s.overrun.Milliseconds()+1)
	}
	return page.String()
}

// deliverer is a service that stamps, and keeps so many deliveries in progress.
func deliverer(dir string, node, deliveries int) error {
	stamps, err := stamp.Open(journalOf(dir, node))
	if err != nil {
		return err
	}
	receiver, err := os.OpenFile(filepath.Join(dir, effectsFile), os.O_APPEND|os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	p, err := profiler.Connect(context.Background())
	if err != nil {
		return err
	}

	rows := p.Workflow("rows")
	for worker := range deliveries {
		go deliverRows(rows, worker, receiver)
	}

	acting := make(chan bool, 1)
	acting <- true
	stamps.Follow(acting)
	return nil
}

// deliverRows delivers one message after another, each until it is done. Like an HTTP request, its effect reaches the
// receiver at once, and fails if its context ends before the answer.
func deliverRows(rows *profiler.Step, worker int, receiver *os.File) {
	post := func(ctx context.Context, key string) (any, error) {
		fmt.Fprintln(receiver, key)
		select {
		case <-ctx.Done():
		case <-time.After(maxEffectTime - rand.N(maxEffectTime/2)):
		}
		return nil, ctx.Err()
	}
	handle := func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "post", "", post)
		return err
	}

	for row := 0; ; row++ {
		for rows.Deliver(context.Background(), fmt.Sprint(worker, "-", row), handle) != nil {
			time.Sleep(100 * time.Millisecond)
		}
	}
}
