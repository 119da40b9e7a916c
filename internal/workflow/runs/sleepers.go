package runs

import (
	"container/heap"
	"time"
)

// clockEvery is how often the sleeping runs are compared with the clock. A timer does not notice when the clock is set,
// or when the machine sleeps.
const clockEvery = time.Minute

// wakeAtOnce is how many runs are woken without releasing term.mu.
const wakeAtOnce = 256

// sleepers has the runs that wait for a time, as a heap by that time. They share one timer, because each timer that
// fires starts a goroutine.
type sleepers struct {
	runs  []*run
	timer *time.Timer
}

func (s *sleepers) Len() int           { return len(s.runs) }
func (s *sleepers) Less(i, j int) bool { return s.runs[i].wake < s.runs[j].wake }

func (s *sleepers) Swap(i, j int) {
	s.runs[i], s.runs[j] = s.runs[j], s.runs[i]
	s.runs[i].heapPlace = i + 1
	s.runs[j].heapPlace = j + 1
}

func (s *sleepers) Push(r any) {
	s.runs = append(s.runs, r.(*run))
	r.(*run).heapPlace = len(s.runs)
}

func (s *sleepers) Pop() any {
	last := len(s.runs) - 1
	r := s.runs[last]
	s.runs[last] = nil
	s.runs = s.runs[:last]
	r.heapPlace = 0
	return r
}

// remove removes a run from the heap, and reports whether it was there.
func (s *sleepers) remove(r *run) bool {
	if r.heapPlace == 0 {
		return false
	}
	heap.Remove(s, r.heapPlace-1)
	return true
}

// sleep puts a run among the sleeping ones, from where it enters its queue at the time wake.
func (t *term) sleep(r *run, wake int64) {
	r.wake = wake
	heap.Push(&t.asleep, r)
	if r.heapPlace == 1 {
		t.setAlarm()
	}
}

// setAlarm sets the timer for the first of the sleeping runs.
func (t *term) setAlarm() {
	s := &t.asleep
	d := min(time.Until(time.UnixMilli(s.runs[0].wake)), clockEvery)
	if s.timer == nil {
		s.timer = time.AfterFunc(d, t.wakeDue)
	} else {
		s.timer.Reset(d)
	}
}

// wakeDue lets some of the runs that are due into their queues, and sets the timer again. It locks mu.
func (t *term) wakeDue() {
	t.mu.Lock()
	defer t.mu.Unlock()

	s := &t.asleep
	for woken := 0; s.Len() > 0 && t.ctx.Err() == nil; woken++ {
		if woken == wakeAtOnce || s.runs[0].wake > time.Now().UnixMilli() {
			t.setAlarm()
			return
		}
		t.enqueue(heap.Pop(s).(*run), true, 0)
	}
}
