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
	"sync"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/test/bench/failover/stamp"
)

// This file counts the restarts that short pauses cause. The clusters are idle, so they all run side by side.

// The values of series.victim say what is paused.
const (
	theMaster = "master"
	theOthers = "others"
	theSwitch = "switch"
)

var pauseLengths = []time.Duration{
	250 * time.Millisecond, 500 * time.Millisecond, time.Second, 1500 * time.Millisecond,
	2 * time.Second, 2500 * time.Millisecond, 3 * time.Second,
}

const (
	// The manual advises the lease advisedDelay × advisedRetries. No pause up to promisedPause may then restart the
	// service.
	advisedDelay   = 200 * time.Millisecond
	advisedRetries = 15
	promisedPause  = 2 * time.Second

	// aftermath is how long a cluster is watched after a pause. It is longer than any interval between heartbeats.
	aftermath = 1200 * time.Millisecond
)

// pauseContenders returns the tools to compare: keepalived with its default timers, and interlok-ha with each lease in
// the table of docs/setup.md#the-lease.
func pauseContenders() (list []contender) {
	const ms = time.Millisecond
	for _, lease := range []interlok{
		{delay: 100 * ms, retries: 5},
		{delay: 200 * ms, retries: 5},
		{delay: advisedDelay, retries: advisedRetries},
		{delay: advisedDelay, retries: advisedRetries, database: true},
		{delay: 800 * ms, retries: 5},
		{delay: time.Second, retries: 5},
	} {
		lease.asInit = true
		c := contender{
			name:     "interlok-ha",
			slug:     fmt.Sprint("init-", lease.delay, "-", lease.retries),
			settings: fmt.Sprint(lease.delay.Seconds(), " s × ", lease.retries),
			interval: lease.delay,
			ours:     true,
			peer:     lease,
		}
		if lease.database {
			c.slug += "-etcd"
			c.settings += ", two machines and etcd"
		}
		list = append(list, c)
	}

	usual := keepalived{advert: time.Second, misses: 3}
	tuned := keepalived{advert: time.Second, misses: 3, tuned: true}
	return append(list, usual.contender(), tuned.contender())
}

// isAdvised reports whether a contender has the lease that the manual advises.
func isAdvised(c contender) bool {
	lease, ok := c.peer.(interlok)
	return ok && lease.delay == advisedDelay && lease.retries == advisedRetries
}

// victimsOf returns what is paused for a contender. Two cores cannot carry three clusters for each lease, so most
// leases get only one.
func victimsOf(c contender) []string {
	if c.ours && !isAdvised(c) {
		return []string{theMaster}
	}
	return []string{theMaster, theOthers, theSwitch}
}

// series is all pauses of one victim in one cluster. The cluster's master then dies in the embedded trial, which shows
// the price of its lease.
type series struct {
	trial
	victim   string
	restarts map[time.Duration]int // by the length of the pause
	overrun  time.Duration         // the most by which a pause has lasted too long
}

// countRestarts runs all series, and reports them.
func (b *bench) countRestarts(ctx context.Context, runs int) error {
	h := newHeader()
	death := faults[slices.IndexFunc(faults, func(f fault) bool { return f.name == "host death" })]
	var all []*series
	var missing []string
	var running sync.WaitGroup
	for _, c := range pauseContenders() {
		if !b.only.MatchString(c.slug + "/pauses") {
			continue
		}
		if why := c.peer.missing(); why != "" {
			missing = append(missing, why)
			continue
		}
		victims := victimsOf(c)
		for i, victim := range victims {
			phase := latest * (float64(i) + 0.5) / float64(len(victims))
			s := &series{trial: trial{c: c, f: death, phase: phase}, victim: victim, restarts: map[time.Duration]int{}}
			all = append(all, s)
			running.Go(func() { s.err = s.count(ctx, b, runs) })
			time.Sleep(time.Second) // clusters that start at once would hold each other up
		}
	}
	if len(all)+len(missing) == 0 {
		return fmt.Errorf("-only %q matches no SLUG/pauses, such as keepalived-usual-1s-3/pauses", b.only)
	}
	running.Wait()
	h.loadAfter = load()
	if err := ctx.Err(); err != nil {
		return err
	}

	page := pausesPage(h, runs, all, missing)
	if b.isPartial() {
		return b.reportPauses(page, all)
	}

	// These clusters are not idle, so they run after the others.
	repeats, err := b.countRepeats(ctx, runs)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return errors.Join(err, b.reportPauses(page+repeats, all))
}

// count starts a cluster, and makes each pause so many times.
func (s *series) count(ctx context.Context, b *bench, runs int) error {
	c := b.newCluster(filepath.Join(b.dir, s.c.slug+"-"+s.victim))
	defer c.close()
	if err := s.startSlowly(ctx, c); err != nil {
		return err
	}
	for run := range runs {
		for _, length := range pauseLengths {
			if err := s.disturb(ctx, c, length, latest*float64(run+1)/float64(runs)); err != nil {
				return fmt.Errorf("pause of %v: %w", length, err)
			}
		}
	}
	return s.measure(ctx, c)
}

// startSlowly starts a cluster that stamps and is polled rarely, so that several can run at once, and lets it settle.
func (s *series) startSlowly(ctx context.Context, c *cluster) error {
	c.poll = 100 * time.Millisecond
	c.lately = 500 * time.Millisecond
	c.env = append(c.env, stamp.BeatVariable+"=100ms")
	if err := errors.Join(makeRun(c.dir), s.start(c)); err != nil {
		return err
	}

	_, err := s.settle(ctx, c)
	return err
}

// awaitHealth returns the master, once it has acted alone for a second and the cluster is ready.
func (s *series) awaitHealth(ctx context.Context, c *cluster) (master int, err error) {
	err = c.until(ctx, "a healthy cluster", startLimit, func() (ok bool) {
		master, ok = c.alone(c.lately)
		return ok && boottime.Now()-c.log.began(master, c.lately) >= time.Second && s.c.peer.ready(c)
	})
	return master, err
}

// disturb makes one pause, which begins at the given part of the interval between two heartbeats if that is known.
// It counts a restart if the service is another process afterwards, or if a second node has acted.
func (s *series) disturb(ctx context.Context, c *cluster, length time.Duration, phase float64) error {
	master, err := s.awaitHealth(ctx, c)
	if err != nil {
		return err
	}
	c.log.acts = [nodes + 1][]time.Duration{} // old lines would only slow each reading down
	service := c.servicePIDs(master)
	begin, end := c.pauser(s.victim, master)
	wait := rand.N(s.c.interval)
	if p, can := s.c.peer.(beater); can {
		if last, ok := p.beat(c, master); ok {
			wait = (last + time.Duration((2+phase)*float64(s.c.interval)) - boottime.Now()) % s.c.interval
		}
	}
	time.Sleep(wait)

	if err := begin(); err != nil {
		return err
	}
	began := boottime.Now()
	time.Sleep(length)
	if err := end(); err != nil {
		return err
	}
	s.overrun = max(s.overrun, boottime.Now()-began-length)

	time.Sleep(aftermath)
	if err := c.log.read(); err != nil {
		return err
	}
	if _, _, moved := c.log.first(began, master); moved || !slices.Equal(service, c.servicePIDs(master)) {
		s.restarts[length]++
	}
	return ctx.Err()
}

// pauser returns the functions that begin and end a pause of the victim.
func (c *cluster) pauser(victim string, master int) (begin, end func() error) {
	if victim == theSwitch {
		return func() error { return c.net.cut(1, 2, 3) }, func() error { return c.net.heal(1, 2, 3) }
	}
	paused := pids(c.net.space[master])
	if victim == theOthers {
		paused = pids(slices.Concat(c.net.space[1:master], c.net.space[master+1:])...)
	}
	signal := func(sig syscall.Signal) func() error {
		return func() error { tell(paused, sig); return nil }
	}
	return signal(syscall.SIGSTOP), signal(syscall.SIGCONT)
}

// servicePIDs returns the processes that interlok-ha has started on a node as its service.
func (c *cluster) servicePIDs(node int) []int {
	return slices.DeleteFunc(pids(c.net.space[node]), func(pid int) bool {
		program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
		return filepath.Base(program) != filepath.Base(c.actor)
	})
}
