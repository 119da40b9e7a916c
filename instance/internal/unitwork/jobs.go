package unitwork

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// Jobs remembers which jobs of systemd timers were ended before they had finished, until an operator acknowledges that.
// It also stores which jobs are running, so that the next start finds those that a crash or a power cut has ended.
type Jobs struct {
	path   string
	record func(what string)
	disk   async.Queue // writes the file in the background, because the disk may hang

	// stopRequestedAt is when a planned stop has found jobs running. It is nil again once the units have stopped,
	// or the stop is called off.
	stopRequestedAt atomic.Pointer[time.Time]

	mu    sync.Mutex // guards lists and peerRuns, and the order of the writes
	lists units.Jobs
	// peerRuns has, for each job, when its last complete run on a peer began.
	peerRuns map[string]time.Time
}

// OpenJobs reads the file named "jobs" in a state directory. The function record adds an event to the history.
func OpenJobs(dir string, record func(what string)) *Jobs {
	j := &Jobs{path: filepath.Join(dir, units.JobsFile), record: record, lists: units.ReadJobs(dir)}
	j.peerRuns = map[string]time.Time{}
	j.endRun()
	return j
}

// change calls edit to change the lists, and stores them. The returned function waits for the write, at most for the
// given time. If the file cannot be written, the lists are kept in memory until the next restart.
func (j *Jobs) change(edit func()) (wait func(time.Duration) error) {
	j.mu.Lock()
	defer j.mu.Unlock()

	edit()
	b, err := json.Marshal(j.lists)
	done := j.disk.Post(func() { err = smallfile.Replace(j.path, b) })

	return func(patience time.Duration) error {
		if !async.Within(done, patience) {
			return errors.New("cannot write " + j.path + ": the disk does not answer")
		}
		return err
	}
}

// read returns the names of the jobs that are running, and of those that were cut off.
func (j *Jobs) read() (running, cut []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.lists.Running, j.lists.Cut
}

func (j *Jobs) setRunning(names []string) { j.change(func() { j.lists.Running = names }) }

// endRun records the running jobs as cut off. It waits briefly for the disk, because this process may end next, and
// a job that has just finished must not count as running at the next start.
func (j *Jobs) endRun() {
	if running, _ := j.read(); len(running) > 0 {
		j.change(func() { j.lists = j.lists.Stopped() })
		j.record("the job of a timer was cut off: " + strings.Join(running, " "))
	}
	j.stopRequestedAt.Store(nil)
	async.Within(j.disk.Post(func() {}), time.Second)
}

// CutOff returns the jobs that were cut off.
func (j *Jobs) CutOff() []string {
	_, cut := j.read()
	return cut
}

// Acknowledge clears the results of CutOff and ManualStop.
func (j *Jobs) Acknowledge() error {
	if j.ManualStop().Unit != "" { // This is only advice, so an error of the disk does not fail the request.
		j.change(func() { j.lists.ManualStop.Acknowledged = true })
	}
	if len(j.CutOff()) == 0 {
		return nil
	}
	return j.change(func() { j.lists.Cut = nil })(5 * time.Second)
}
