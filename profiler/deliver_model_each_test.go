package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// TestDeliveriesModelWithParts delivers files through the faults of TestDeliveriesModel. Their rows fail and are
// rejected, their inputs break off, and their handlers ignore errors or skip Each. No part may be lost or change its
// key, none may run after its end is committed, and a file that is rejected or given up runs only after a retry.
func TestDeliveriesModelWithParts(t *testing.T) { withAndWithoutRehearsal(t, runModelWithParts) }

func runModelWithParts(t *testing.T, rehearses bool) {
	discardLog(t)
	seen := map[string]int{}
	for seed := *firstHistory; seed < *firstHistory+uint64(*histories) && !t.Failed(); seed++ {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, seed, rehearses)
			var all sync.WaitGroup
			for i := range 4 {
				f := &modelFile{w: w, id: fmt.Sprint("f-", i), limit: 1 + i*i, attempts: i % 3, seen: seen}
				all.Go(f.deliver)
			}

			for range 12 {
				w.pause(4 * time.Second)
				w.fault()
			}
			w.mu.Lock()
			w.calm = true
			w.mu.Unlock()

			all.Wait()
			time.Sleep(2 * time.Hour) // for the timers of the leases
		})
		if t.Failed() {
			t.Logf("replay with: go test ./profiler -run %s -histories=1 -history=%d", t.Name(), seed)
		}
	}

	if *histories >= 10 && min(seen["repeat"], seen["given up"], seen["rejected"], seen["has not called"]) == 0 {
		t.Errorf("the histories had only %v", seen)
	}
}

// modelFile is one file, with its source, its operator and its receiver.
type modelFile struct {
	w               *world
	id              string
	limit, attempts int
	// closed says that a delivery has failed permanently, and that no retry has followed.
	closed bool

	// The mutex of the world guards the fields below.
	rows [24]modelRow
	seen map[string]int
}

// modelRow is what the receiver knows of a part, and of the effect inside it.
type modelRow struct {
	post, charge modelCall
	// readAt is when the input has last yielded the row. The part's start is requested after that.
	readAt time.Time
}

// modelCall is a part, or an effect inside one.
type modelCall struct {
	key string
	// doneOn is the master on which the last call has succeeded at the time doneAt, or nil if it has not succeeded.
	doneOn    *modelMaster
	doneAt    time.Time
	committed bool
}

// deliver delivers the file until it is done. The operator retries it now and then.
func (f *modelFile) deliver() {
	for range 1000 {
		f.w.pause(500 * time.Millisecond)
		m := f.w.present()
		files := m.p.Workflow("files", profiler.Attempts(f.attempts))
		err := files.Deliver(f.w.t.Context(), f.id, func(ctx context.Context) error { return f.handle(ctx, m) })

		f.judgeEnd(err)
		if err == nil {
			return
		}

		f.closed = f.closed || profiler.IsPermanent(err)
		if f.closed && !f.w.chance(50) && m.l.Retry(f.id) == nil {
			f.closed = false
		}
	}
	f.w.t.Errorf("%s never ends", f.id)
}

// judgeEnd counts the kind of a delivery's error, and checks that a done file lacks no row.
func (f *modelFile) judgeEnd(err error) {
	f.w.mu.Lock()
	defer f.w.mu.Unlock()

	for _, kind := range []string{"given up", "rejected", "has not called"} {
		f.seen[kind] += strings.Count(fmt.Sprint(err), kind)
	}
	for i, row := range f.rows {
		if err == nil && (row.post.doneOn == nil || row.charge.doneOn == nil) {
			f.w.t.Errorf("%s is done without the row %d", f.id, i)
		}
	}
}

func (f *modelFile) handle(ctx context.Context, m *modelMaster) error {
	if f.closed {
		f.w.t.Errorf("%s runs without a retry", f.id)
	}
	if hasBegun := f.rows[0].post.key != ""; hasBegun && f.w.chance(10) {
		return nil
	}

	err := profiler.Each(ctx, "post", f.read, f.limit, func(ctx context.Context, key string, i int) error {
		row := &f.rows[i]
		f.begin(m, row, &row.post, key)
		_, err := profiler.Effect(ctx, "charge", "", func(_ context.Context, key string) (any, error) {
			f.begin(m, row, &row.charge, key)
			return nil, f.answer(m, &row.charge)
		})
		if err != nil {
			return err
		}
		return f.answer(m, &row.post)
	})
	if f.w.chance(50) {
		return nil
	}
	return err
}

// read is the input of Each.
func (f *modelFile) read(yield func(int, error) bool) {
	for i := range f.rows {
		f.w.pause(time.Millisecond)
		f.w.mu.Lock()
		f.rows[i].readAt = time.Now()
		f.w.mu.Unlock()

		var err error
		if f.w.chance(2) {
			err = errors.New("the disk does not answer")
		}
		if !yield(i, err) {
			return
		}
	}
}

// begin judges a call whose start is committed. That commit includes all that had ended when its row was read.
func (f *modelFile) begin(m *modelMaster, row *modelRow, call *modelCall, key string) {
	f.w.mu.Lock()
	defer f.w.mu.Unlock()

	for i := range f.rows {
		for _, other := range []*modelCall{&f.rows[i].post, &f.rows[i].charge} {
			if other.doneOn == m && other.doneAt.Before(row.readAt) {
				other.committed = true
			}
			if other != call && other.key == key {
				f.w.t.Errorf("two calls of %s have the key %s", f.id, key)
			}
		}
	}

	switch {
	case call.committed, call.doneOn == m:
		f.w.t.Errorf("the call %s of %s runs again although it has completed", key, f.id)
	case call.key != "" && call.key != key:
		f.w.t.Errorf("the call %s of %s runs again with the key %s", call.key, f.id, key)
	case call.doneOn != nil:
		f.seen["repeat"]++
	}
	*call = modelCall{key: key}
}

// answer is the receiver's side of a call.
func (f *modelFile) answer(m *modelMaster, call *modelCall) error {
	f.w.pause(300 * time.Millisecond)
	switch {
	case f.w.chance(10):
		return errClosed
	case f.w.chance(4):
		return errRejected
	}

	f.w.mu.Lock()
	defer f.w.mu.Unlock()
	call.doneOn = m
	call.doneAt = time.Now()
	return nil
}
