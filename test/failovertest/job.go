package failovertest

import (
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
)

// job is a Work that counts, and checks that nobody works beside it.
type job struct {
	t         *testing.T
	m         *failover.Manager
	world     *world
	takes     time.Duration // how long it takes to stop
	Mu        sync.Mutex
	working   bool
	LastEpoch uint64
	Opened    int
	Stops     []bool
	Until     time.Duration // the furthest guard that was told
}

// world counts the jobs that work at the same time.
type world struct {
	mu      sync.Mutex
	working map[*job]bool
	Most    int
}

func (w *world) set(j *job, yes bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if yes {
		w.working[j] = true
	} else {
		delete(w.working, j)
	}
	w.Most = max(w.Most, len(w.working))
}

// Now returns how many jobs work now.
func (w *world) Now() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.working)
}

func (j *job) Open(epoch uint64) {
	if !j.m.Guard().Open() {
		j.t.Error("work is opened with a closed guard")
	}
	j.Mu.Lock()
	j.working = true
	j.LastEpoch = epoch
	j.Opened++
	j.Mu.Unlock()
	j.world.set(j, true)
}

func (j *job) Guard(g election.Guard) {
	j.Mu.Lock()
	defer j.Mu.Unlock()
	j.Until = max(j.Until, g.Until)
}

func (j *job) Epoch(epoch uint64) {
	j.Mu.Lock()
	defer j.Mu.Unlock()
	if epoch <= j.LastEpoch {
		j.t.Errorf("epoch goes from %d to %d", j.LastEpoch, epoch)
	}
	j.LastEpoch = epoch
}

func (j *job) Stop(planned bool) {
	j.Mu.Lock()
	j.Stops = append(j.Stops, planned)
	j.Mu.Unlock()
	if !planned && j.m.Guard().Open() {
		j.t.Error("the work is lost and the guard is open")
	}
	go func() {
		time.Sleep(j.takes)
		j.end()
		j.m.WorkStopped()
	}()
}

func (j *job) end() {
	j.Mu.Lock()
	j.working = false
	j.Mu.Unlock()
	j.world.set(j, false)
}
