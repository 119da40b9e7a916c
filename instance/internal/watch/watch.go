// Package watch has the periodic checks of an instance, and owns their latest results. The instance schedules the
// checks, and gets the results as a part of its [diagnose.Facts].
package watch

import (
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
)

// Watcher has the latest result of each check. Its zero value has found nothing yet. Each check runs in one goroutine,
// and any goroutine may read the results.
type Watcher struct {
	machine  machineHealth
	problems atomic.Pointer[problemResults]
	uptime   atomic.Pointer[diagnose.Uptime] // the outages of the service
	stalls   atomic.Pointer[stuck.Findings]  // the stalled deliveries; nil unless the service works here

	healthError      atomic.Pointer[string]    // the error of the last health check; nil if it has passed
	healthFailsSince atomic.Pointer[time.Time] // when a service that had worked began to fail its checks, or nil
}

// AddLocalFacts adds the results that decide whether this instance is ready, and whether its service works.
func (w *Watcher) AddLocalFacts(f *diagnose.Facts) {
	f.Uptime = w.Uptime()
	f.Lasting = w.LastingProblems()
	f.DiskFault = load(&w.machine.diskFault)
	f.DiskHangs = w.machine.diskHangs.Load()
	f.MemoryFull = w.machine.memoryFull.Load()
	f.HealthFailsSince = load(&w.healthFailsSince)
}

// AddOtherFacts adds the results that only the status and the search for problems need.
func (w *Watcher) AddOtherFacts(f *diagnose.Facts) {
	found := load(&w.problems)
	f.SlowSlaves = found.slowSlaves
	f.Unsynced = found.unsynced
	f.CertificateFailed = found.CertificateFailed

	f.NoVolume = w.machine.hasNoVolume.Load()
	f.HealthResult = w.HealthError()
}

// CheckUptime notes whether the service works according to the facts, and reports whether it is down.
func (w *Watcher) CheckUptime(f *diagnose.Facts) (isDown bool) {
	uptime := f.NextUptime()
	w.uptime.Store(&uptime)
	return uptime.IsDown()
}

// Uptime returns the outages of the service.
func (w *Watcher) Uptime() diagnose.Uptime { return load(&w.uptime) }

// RecordHealthCheck stores the result of a health check. It reports whether a service that had worked has begun to
// fail. hasEverPassed is false for a service that has passed no check, which counts as down anyway.
func (w *Watcher) RecordHealthCheck(began time.Time, result error, hasEverPassed bool) (beginsToFail bool) {
	if result == nil {
		w.healthError.Store(nil)
	} else {
		w.healthError.Store(new(result.Error()))
	}

	if result == nil || !hasEverPassed {
		w.healthFailsSince.Store(nil)
		return false
	}
	return w.healthFailsSince.CompareAndSwap(nil, &began)
}

// HealthError returns the error of the last health check, or "" if that check has passed.
func (w *Watcher) HealthError() string { return load(&w.healthError) }

// load returns the value that p points to, or the zero value if p is nil.
func load[T any](p *atomic.Pointer[T]) (value T) {
	if stored := p.Load(); stored != nil {
		value = *stored
	}
	return value
}
