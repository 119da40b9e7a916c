package runs

import (
	"bytes"
	"cmp"
	"encoding/json"
	"sort"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

const (
	// maxMissed limits how many missed runs are started after an outage. The newest due times are kept.
	maxMissed = 1000
	// maxLate is how late a run still starts if missed times are skipped. A takeover is no reason to skip a run.
	maxLate = time.Minute
	// The cursor of a schedule, which stores its next due time, is written again after cursorEvery, or after
	// cursorRecords other writes, even if it has not changed. That keeps it among the newest entries of the cache,
	// which are the last to be evicted. It is not protected as an entry in flight, because it would stay in flight for
	// ever.
	cursorEvery   = 10 * time.Second
	cursorRecords = 1000
)

// schedule is the state of the schedule of a workflow.
type schedule struct {
	times   *flowapi.Schedule // nil if the workflow has no schedule
	next    time.Time         // the first due time without a run; zero until the cursor was read
	stored  time.Time         // when the cursor was last written
	record  uint64            // the number of that write in the log
	checked time.Time         // when next was last compared with the clock
	warned  bool              // whether the expression was checked for a likely mistake
	refusal error             // why the run for next could not be started; nil if it was not tried
}

// cursor is stored as flow-part/schedule/WORKFLOW. It says that all due times before Next have their run.
type cursor struct {
	Format int       `json:"flow"`
	Cron   string    `json:"cron"`
	Zone   string    `json:"zone"`
	Next   time.Time `json:"next"`
}

const cursorPrefix = codec.NotePrefix + "schedule/"

func cursorKey(q *queue) string { return cursorPrefix + q.name }

// adoptSchedules takes over the stored schedules that no program has defined in this term so far. That protects their
// cursors from eviction, and lets the status report a problem when one is due. It locks mu.
func (t *term) adoptSchedules() {
	keys := t.store.named.KeysWithPrefix(cursorPrefix)
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, key := range keys {
		q := t.queue(key[len(cursorPrefix):])
		c := t.loadCursor(q)
		settings := flowapi.Workflow{Name: q.name, Cron: c.Cron, Zone: c.Zone}
		if times, _ := settings.Schedule(); times != nil && q.settings.Name == "" {
			q.settings = settings
			q.schedule = schedule{times: times, next: c.Next, stored: time.Now()}
		}
	}
}

// overdue reports whether a due time of the schedule has passed without a run.
func (s *schedule) overdue() bool { return !s.next.IsZero() && s.next.Before(time.Now()) }

// startDue starts the runs of a schedule that are due, and then stores the next due time in the schedule's cursor. A
// takeover omits no run, because the runs are replicated before the cursor. It repeats none, because the id of a run is
// its due time.
func (t *term) startDue(q *queue, now time.Time) {
	s := &q.schedule
	if s.times == nil || t.ctx.Err() != nil {
		return
	}

	if len(q.workers) == 0 && !s.stored.IsZero() && !t.store.has(cursorKey(q)) { // an operator has ended the schedule
		q.settings.Cron = ""
		q.settings.Zone = ""
		q.schedule = schedule{}
		return
	}

	before := s.next
	if s.next.IsZero() {
		s.next = t.readCursor(q, now)
	}

	starts := len(q.workers) > 0 && !t.stopping()
	if starts {
		t.warnOnce(q, now)
		t.skipMissed(q, now)
		s.next = t.firstDue(q, now)
	}

	for starts && !s.next.IsZero() && !s.next.After(now) {
		id := s.next.UTC().Format(time.RFC3339)
		s.refusal = t.start(flowapi.Run{Workflow: q.name, ID: id, Input: json.RawMessage(strconv.Quote(id))})
		if s.refusal != nil {
			break // the next tick tries again
		}
		s.next = s.times.Next(s.next)
	}

	// Write the cursor if it has changed, or often enough that it is not evicted. In a small cache, that is whenever a
	// quarter of its entries may have been replaced.
	records := min(cursorRecords, cmp.Or(t.cfg.Spec().MaxEntries/4, cursorRecords))
	aged := now.Sub(s.stored).Abs() > cursorEvery || t.cfg.Cache.Pos().N > s.record+uint64(records)
	if aged || !s.next.Equal(before) {
		t.writeCursor(q, now)
	}
}

// warnOnce logs one warning if the cron expression of a schedule probably does not mean what its author intended.
func (t *term) warnOnce(q *queue, now time.Time) {
	if q.schedule.warned {
		return
	}
	q.schedule.warned = true
	why := q.settings.ScheduleWarning()
	if why == "" {
		return
	}

	zone, _ := time.LoadLocation(q.settings.Zone) // the schedule has loaded it before
	var next []string
	for due := q.schedule.times.Next(now); !due.IsZero() && len(next) < 5; due = q.schedule.times.Next(due) {
		next = append(next, due.In(cmp.Or(zone, time.UTC)).Format("Mon 2006-01-02 15:04:05 MST"))
	}
	t.cfg.Log.Warn().Str("workflow", q.name).Str("cron", q.settings.Cron).Strs("next", next).
		Msg("A schedule may not mean what you intend: " + why)
}

// skipMissed moves a schedule past its missed due times, if its workflow has that option.
func (t *term) skipMissed(q *queue, now time.Time) {
	s := &q.schedule
	from := q.schedule.next
	if !q.settings.SkipMissed || from.IsZero() || from.After(now) {
		return
	}

	if now.Sub(from) > maxLate {
		s.next = s.times.Next(now.Add(-maxLate))
	}
	for due := s.next; !due.IsZero() && !due.After(now); due = s.times.Next(due) {
		s.next = due
	}

	if !s.next.Equal(from) {
		t.cfg.Log.Info().Str("workflow", q.name).Time("from", from).Time("next", s.next).
			Msg("A schedule skips the due times that it has missed")
	}
}

// writeCursor stores a workflow's schedule and its next due time in the cache.
func (t *term) writeCursor(q *queue, now time.Time) {
	s := &q.schedule
	payload := appendLine(nil, cursor{format, q.settings.Cron, q.settings.Zone, s.next})
	if at, err := t.store.write(codec.Envelope{ID: cursorKey(q), Payload: payload}, false); err == nil {
		s.stored = now
		s.record = at.N
	}
}

// loadCursor returns the stored cursor. It is empty if there is none.
func (t *term) loadCursor(q *queue) (c cursor) {
	msg, _ := t.store.get(cursorKey(q))
	if json.NewDecoder(bytes.NewReader(msg.Payload)).Decode(&c) != nil {
		return cursor{}
	}
	return c
}

// readCursor returns the first due time that has no run yet. A schedule that is new or has changed begins now.
func (t *term) readCursor(q *queue, now time.Time) time.Time {
	c := t.loadCursor(q)
	if c.Cron != q.settings.Cron || c.Zone != q.settings.Zone {
		return q.schedule.times.Next(now)
	}
	return c.Next
}

// firstDue returns the first due time for which a run has to be started. That is normally schedule.next. If the clock
// has been set back by more than an hour, it is the first due time after now. If more than maxMissed due times were
// missed, the oldest are left out. These two checks are made at most once a minute.
func (t *term) firstDue(q *queue, now time.Time) time.Time {
	s := &q.schedule
	times := s.times
	next := s.next
	if now.Sub(s.checked).Abs() < time.Minute {
		return next
	}

	s.checked = now
	if next.After(times.Next(now.Add(time.Hour))) {
		return times.Next(now)
	}

	// Search for the fewest seconds to skip so that at most maxMissed due times remain.
	after := func(skipped int) time.Time { return next.Add(time.Duration(skipped-1) * time.Second) }
	skipped := sort.Search(int(now.Sub(next).Seconds()), func(skipped int) bool {
		due := after(skipped)
		for range maxMissed + 1 {
			due = times.Next(due)
			if due.IsZero() || due.After(now) {
				return true
			}
		}
		return false
	})
	if skipped <= 0 {
		return next
	}

	t.cfg.Log.Warn().Str("workflow", q.name).Time("from", next).Time("to", after(skipped)).
		Msgf("A schedule has missed more than %d due times, so the oldest ones are left out", maxMissed)
	return times.Next(after(skipped))
}
