package work

import (
	"errors"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// decideAfterExit decides what follows the exit of the command or function: a restart, a handover, or the shutdown of
// this instance. Normally the restart policy decides.
//
// During maintenance no other instance takes over, so the work is restarted in place of a handover or a shutdown. The
// instance still shuts down in two cases: if a function has finished, because its program waits for the shutdown, and
// if the settings forbid any restart of the command.
func (r *runner) decideAfterExit(result workload.Result) workload.Decision {
	d := r.supervisor.Next(r.now(), result)

	// If the command has declared a failed start, hand over instead of restarting it. It would probably fail here
	// again, and each attempt can take minutes.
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
