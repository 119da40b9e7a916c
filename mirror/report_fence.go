package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// firstSlaveWait is a grace period after a promotion, in which Fence waits for a slave to connect instead of
// failing. Slaves need a few milliseconds to reach a new master.
const firstSlaveWait = time.Second

// ErrSteps is returned by [Mirror.Fence] if the message already has too many steps. It wraps [cache.ErrFull].
var ErrSteps = fmt.Errorf("%w: %w", cache.ErrFull, delivery.ErrSteps)

// Fence makes sure that the next master will know that a processing step has started. Call it before the step
// runs. It writes the start to the cache, waits until it is committed ([cache.Cache.Held]), and then checks
// this master's lease. The returned context ends when the lease expires without having been renewed; see
// [profiler.WithLease].
//
// If Fence returns an error, the step must not run. The error is cache.ErrNotMaster if mastership has ended,
// cache.ErrNoReplica if too few slaves are in sync, cache.ErrFull if too many messages are in flight, or
// ctx.Err(). A slave may have received the record anyway, so a successor may see the step as started.
func (m *Mirror) Fence(ctx context.Context, id string, ev profiler.Event) (context.Context, error) {
	ev.ID = id
	m.fenceWaits.begin(time.Now())
	err := m.fence(ctx, id, ev)
	m.fenceWaits.end(time.Now(), err == nil)
	if open, _ := m.cfg.Guard(); err == nil && !open {
		err = cache.ErrNotMaster
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if f := m.tracker.recordFenceResult(&ev, err == nil); f != nil {
		_, _ = m.write(f) // errors are counted in m.stats
	}

	if err != nil {
		m.stats.Refused++
		return ctx, fmt.Errorf("cannot start the fenced step %s of message %.64q: %w", ev.Step.Name(), id, err)
	}
	m.stats.Fences++
	term := m.termCount.Load()
	return profiler.WithLease(ctx, func() time.Time { return m.leaseEnd(term) }, cache.ErrNotMaster), nil
}

// leaseEnd returns when the lease of the given term expires, or the zero time if that term is over.
func (m *Mirror) leaseEnd(term uint64) time.Time {
	now := time.Now()
	left := m.remainingLease()
	if left <= 0 || m.termCount.Load() != term {
		return time.Time{}
	}
	return now.Add(left)
}

// fence writes the start of a step to the cache, and waits until that is committed. Shortly after a promotion it also
// waits for the first slave.
func (m *Mirror) fence(ctx context.Context, id string, ev profiler.Event) (err error) {
	if open, _ := m.cfg.Guard(); !open {
		return cache.ErrNotMaster
	}
	if id == "" {
		return cache.ErrNoKey
	}

	of, _ := profiler.From(ctx)
	m.mu.Lock()
	m.tracker.fencedWorkflow = truncateName(of.Workflow.Name())
	f, ok := m.tracker.startFenced(&ev)
	m.tracker.fencedWorkflow = ""
	if !ok {
		m.mu.Unlock()
		return fmt.Errorf("%w: at most %d steps of a message can be in progress at once", ErrSteps, maxOpenSteps)
	}

	// If the step publishes under ids of its own, record them, and take them back should the fence fail.
	if undos := m.beginParcels(ctx, f, &ev); len(undos) > 0 {
		defer func() { m.refuseParcels(f, err, undos) }()
	} else if i := f.stepIndex(&ev); i >= 0 && f.steps[i].fenced { // its start is committed already
		m.mu.Unlock()
		return nil
	}

	f.setDigest(ctx, &ev)
	// The event that contains the workflow and the payload may not have arrived yet.
	if f.Workflow == "" && of.ID == id && of.Workflow.Kind() == profiler.Workflow {
		f.Workflow = truncateName(of.Workflow.Name())
		f.Payload = of.Payload
	}

	at, err := m.write(f)
	since := m.tracker.termStart
	m.mu.Unlock()
	if err != nil {
		return err
	}
	if at.N == 0 { // the cache is configured not to replicate its entries
		return cache.ErrNoReplica
	}

	held := m.cfg.Cache.Held
	if ev.Step.Alone() {
		held = m.cfg.Cache.HeldOrAlone
	}
	for {
		err := held(ctx, at)
		if !errors.Is(err, cache.ErrNoReplica) || time.Since(since) > firstSlaveWait {
			return err
		}
		select {
		case <-time.After(5 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
