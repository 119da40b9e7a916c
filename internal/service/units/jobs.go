package units

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// JobsFile is the name of the file in the state directory that contains [Jobs].
const JobsFile = "jobs"

// Jobs lists the jobs of timers that are running, and those that were cut off.
type Jobs struct {
	Running []string `json:"running,omitempty"`
	Cut     []string `json:"cut,omitempty"`
	// Refused has the jobs of which a stop has refused a delivery, until an operator acknowledges that.
	Refused []string `json:"refused,omitempty"`
	// Ran says for each job when its last whole run on this machine began.
	Ran map[string]time.Time `json:"ran,omitempty"`
	// ManualStop is the last known stop by hand, on any machine.
	ManualStop ManualStop `json:"manualStop,omitzero"`
}

// ManualStop describes a stop of a unit by an operator or a script, which has ended the term of Instance.
type ManualStop struct {
	Unit         string    `json:"unit"`
	Instance     string    `json:"instance"`
	Time         time.Time `json:"time"`
	Acknowledged bool      `json:"acknowledged,omitempty"`
}

// ReadJobs returns the jobs that are stored in a state directory, or none if they cannot be read.
func ReadJobs(dir string) (j Jobs) {
	if b, _, err := smallfile.Read(filepath.Join(dir, JobsFile)); err != nil || json.Unmarshal(b, &j) != nil {
		return Jobs{}
	}
	return j
}

// Stopped returns the lists after the service has stopped, which cuts the running jobs off.
func (j Jobs) Stopped() Jobs {
	j.Cut = slices.Compact(slices.Sorted(slices.Values(slices.Concat(j.Cut, j.Running))))
	j.Running = nil
	return j
}

// CutOff returns a sentence about the jobs that were cut off, or "".
func (j Jobs) CutOff() string {
	if len(j.Cut) == 0 {
		return ""
	}

	return "the job of a timer was cut off when the service stopped here (drain before a reboot; a handover waits " +
		"for failover.workload.job.timeout); to repeat it, run on the master: " +
		shell.Plain(shell.Systemctl("start", shell.Operands(j.Cut...)...))
}
