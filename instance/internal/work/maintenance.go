package work

import (
	"errors"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/workload"
)

// decideAfterExit decides what follows the exit of the command or function. During maintenance no other instance takes
// over, so the work is restarted where this instance would otherwise hand over or shut down. It still shuts down in two
// cases: a function has finished, because its program waits for the shutdown, or the settings forbid any restart of the
// command.
func (r *runner) decideAfterExit(result workload.Result) workload.Decision {
	d := r.supervisor.Next(r.now(), result)

	// A start that has failed would probably fail here again, and each attempt can take minutes.
	if d.Action == workload.ActionRestart && errors.Is(result.Err, errStartFailed) && r.cfg.HasSuccessor() {
		d = workload.Decision{Action: workload.ActionResign, NoClaimFor: r.cfg.Settings.Workload.Window}
	}

	mayRestart := len(r.cfg.Command) > 0 && r.cfg.Settings.Workload.Restart != config.RestartNo
	givesUp := d.Action == workload.ActionResign || (d.Action == workload.ActionGoodbye && mayRestart)
	if givesUp && r.cfg.InMaintenance() {
		return workload.Decision{
			Action: workload.ActionRestart,
			After:  max(r.cfg.Settings.Workload.RestartDelay, time.Second),
		}
	}
	return d
}
