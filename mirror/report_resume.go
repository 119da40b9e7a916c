package mirror

import (
	"context"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/report"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// resumeWait limits how long the workflow of an inherited message waits until its attempt is committed.
const resumeWait = time.Second

// Resume counts the attempt of a message that [Mirror.InFlight] has returned, before its workflow runs. Otherwise a
// message that kills the process would never have more than one attempt. Resume does nothing for other messages, and
// the workflow runs even if the attempt cannot be committed.
func (m *Mirror) Resume(ctx context.Context, ev profiler.Event) {
	if _, inherited := m.inherited.Load(ev.ID); !inherited || ev.Step.Instance() == report.OnlyParcel {
		return
	}

	m.mu.Lock()
	f, _ := m.tracker.startFenced(&ev)
	at, err := m.write(f)
	m.mu.Unlock()

	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, resumeWait)
		defer cancel()
		_ = m.cfg.Cache.HeldOrAlone(ctx, at)
	}
}

// noteInherited records, for Resume, the messages in flight that no workflow is processing here.
func (m *Mirror) noteInherited(all []Message) {
	for part := range slices.Chunk(all, itemsPerLock) {
		m.mu.Lock()
		for i := range part {
			if m.tracker.flights[part[i].ID] == nil {
				m.inherited.Store(part[i].ID, nil)
			}
		}
		m.mu.Unlock()
	}
}
