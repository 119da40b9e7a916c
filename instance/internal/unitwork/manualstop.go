package unitwork

import (
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// This file records that `systemctl stop` has ended a term. The instance exits when that term ends, so it stores the
// stop on disk, and reports it to its peers after its restart.

// manualStopLasts is how long the status reports that `systemctl stop` has ended a term.
const manualStopLasts = 24 * time.Hour

// stoppedByHand records that somebody has stopped a unit with `systemctl stop`, which ends this master's term. With the
// restart policy "always" it records nothing, because the master then starts its units again and keeps its term.
func (u *Work) stoppedByHand(unit string) {
	s := u.cfg.Settings
	j := u.jobs
	u.wasStoppedByHand.Store(true)
	if s.Workload.Restart != config.RestartAlways {
		stop := units.ManualStop{Unit: unit, Instance: s.Name, Time: time.Now().Round(0)}
		j.change(func() { j.lists.ManualStop = stop })
		j.record(unit + " was stopped by hand")
	}
}

// WasStoppedByHand implements [work.Units].
func (u *Work) WasStoppedByHand() bool { return u.wasStoppedByHand.Load() }

// ManualStop returns the last `systemctl stop` that has ended a term on any machine. The result is zero if that is old
// or was acknowledged.
func (j *Jobs) ManualStop() units.ManualStop {
	j.mu.Lock()
	defer j.mu.Unlock()
	if stop := j.lists.ManualStop; !stop.Acknowledged && time.Since(stop.Time) < manualStopLasts {
		return stop
	}
	return units.ManualStop{}
}

// MergeManualStop stores the stop that [Jobs.ManualStop] has returned on a peer, if it is later than the known one.
func (j *Jobs) MergeManualStop(stop units.ManualStop) {
	j.mu.Lock()
	known := j.lists.ManualStop.Time
	j.mu.Unlock()

	if laterRun(known, stop.Time).After(known) {
		j.change(func() { j.lists.ManualStop = stop })
	}
}

// adviseManualStop returns the advice about a recent `systemctl stop` that has ended a term, or nil.
func (j *Jobs) adviseManualStop() []units.Advice {
	stop := j.ManualStop()
	if stop.Unit == "" {
		return nil
	}

	fact := fmt.Sprintf("%s was stopped by hand or by a script on %s at %s, which ended that master's term",
		stop.Unit, stop.Instance, stop.Time.Local().Format(time.RFC3339))
	return []units.Advice{{
		Kind: units.StoppedByHand,
		Unit: stop.Unit,
		Fact: fact,
	}}
}
