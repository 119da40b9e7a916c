package systemd

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"time"
)

// A timer with Persistent= stores when it last fired in a file, its stamp. When the timer starts, it runs its job if a
// due time has passed since then. That is right while a machine stays master, but a stamp from an earlier term would
// repeat jobs that other masters have run. So a new master deletes the stamp, and systemd makes a new one when the
// timer starts. Setting the stamp to the present would not do, because a timer that finds one ignores an overdue
// OnBootSec=.
//
// Only root may delete a stamp, and the system bus forwards CleanUnit only for root. So `unit setup` writes a service
// that deletes the stamp, and the instance may start that service.

// stampTimeout limits the wait for the service that deletes a stamp, which delays the start of the units.
const stampTimeout = 10 * time.Second

// stampOf returns the path of the file in which systemd stores when a timer last fired.
func stampOf(timer string) string { return "/var/lib/systemd/timers/stamp-" + timer }

// stampUnitOf returns the name of the service that deletes a timer's stamp, the file with the time when it last fired.
func stampUnitOf(timer string) string {
	return slicePrefix + "-stamp-" + strings.TrimSuffix(timer, ".timer") + ".service"
}

// stampUnit returns the unit file of the service that deletes a timer's stamp, the file with the time when it last
// fired.
func stampUnit(timer Member) string {
	return "#" + setupMark + timer.Root + `
[Unit]
Description=Keep ` + timer.Name + ` from repeating the jobs of other masters
DefaultDependencies=no
StartLimitIntervalSec=0
[Service]
Type=oneshot
ExecStart=/bin/rm -f ` + strings.ReplaceAll(stampOf(timer.Name), `\`, `\\`) + "\n"
}

// deleteStamp deletes the file in which systemd stores when a stopped timer last fired, and reports whether the file is
// gone. Only root may delete it, so deleteStamp starts the service that `unit setup` has written for that.
func (b *Bus) deleteStamp(ctx context.Context, timer string) bool {
	isGone := func() bool {
		_, err := os.Stat(stampOf(timer))
		return errors.Is(err, fs.ErrNotExist)
	}
	if isGone() {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, stampTimeout)
	defer cancel()
	unit := stampUnitOf(timer)
	// The request fails if the service is missing, as it is beside the drop-ins of 0.4.0 and earlier.
	if b.callManager(ctx, "StartUnit", unit, "replace").Err != nil {
		return false
	}

	for !isGone() {
		if run, err := b.lastRun(ctx, unit); err != nil || !run.pending {
			break
		}
		time.Sleep(5 * time.Millisecond)
	}
	return isGone()
}
