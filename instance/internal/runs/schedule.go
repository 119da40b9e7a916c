package runs

import (
	"bytes"
	"encoding/json"
	"sort"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/flowapi"
	"github.com/interlok-ha/interlok-ha/mirror"
)

const (
	// maxMissed limits how many due times are made up for after a pause. The newest ones count.
	maxMissed = 1000
	// cursorEvery is how often a cursor is written without a due time. That keeps it among the newest entries, which
	// are the last to be evicted. It is not in flight, because it would stay so for ever.
	cursorEvery = 10 * time.Second
)

// schedule is the state of the schedule of a workflow.
type schedule struct {
	times  *flowapi.Schedule // nil if the workflow has no schedule
	next   time.Time         // the first due time without a run; zero until the cursor was read
	stored time.Time         // when the cursor was last written
}

// cursor is stored as flow-part/schedule/WORKFLOW. It says that all due times before Next have their run.
type cursor struct {
	Format int       `json:"flow"`
	Cron   string    `json:"cron"`
	Zone   string    `json:"zone"`
	Next   time.Time `json:"next"`
}

func cursorKey(q *queue) string { return mirror.PartPrefix + "schedule/" + q.name }

// startDue starts the runs of a schedule that are due. A run precedes its cursor in the log, and its id is the due
// time, so a take-over neither omits nor repeats it.
func (t *term) startDue(q *queue, now time.Time) {
	s := &q.schedule
	if s.times == nil || len(q.workers) == 0 || t.stopping() {
		return
	}
	if s.next.IsZero() {
		s.next = t.firstDue(q, now)
	}
	moved := false
	for !s.next.IsZero() && !s.next.After(now) {
		id := s.next.UTC().Format(time.RFC3339)
		if t.start(flowapi.Run{Workflow: q.name, ID: id, Input: json.RawMessage(strconv.Quote(id))}) != nil {
			break // the next tick tries again
		}
		s.next, moved = s.times.Next(s.next), true
	}
	if moved || now.Sub(s.stored) > cursorEvery {
		payload := appendLine(nil, cursor{format, q.settings.Cron, q.settings.Zone, s.next})
		if _, err := t.store.write(mirror.Message{ID: cursorKey(q), Payload: payload}, false); err == nil {
			s.stored = now
		}
	}
}

// firstDue returns the first due time that has no run yet. A schedule that is new or has changed begins now.
func (t *term) firstDue(q *queue, now time.Time) time.Time {
	times := q.schedule.times
	msg, _ := t.store.get(cursorKey(q))
	var c cursor
	err := json.NewDecoder(bytes.NewReader(msg.Payload)).Decode(&c)
	changed := c.Cron != q.settings.Cron || c.Zone != q.settings.Zone
	if wrongClock := c.Next.After(times.Next(now.Add(time.Hour))); err != nil || changed || wrongClock {
		return times.Next(now)
	}
	after := func(skipped int) time.Time { return c.Next.Add(time.Duration(skipped-1) * time.Second) }
	skipped := sort.Search(int(now.Sub(c.Next).Seconds()), func(skipped int) bool {
		due := after(skipped)
		for range maxMissed + 1 {
			if due = times.Next(due); due.IsZero() || due.After(now) {
				return true
			}
		}
		return false
	})
	if skipped <= 0 {
		return c.Next
	}
	t.cfg.Log.Warn().Str("workflow", q.name).Time("from", c.Next).Time("to", after(skipped)).
		Msgf("A schedule has missed more than %d due times, so the oldest ones are left out", maxMissed)
	return times.Next(after(skipped))
}
