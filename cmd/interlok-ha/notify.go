package main

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

// maxReadyDelay is how long an instance waits for a role before it sends READY to systemd anyway. Without
// this limit, a long lease could make the start exceed systemd's default timeout of 90 s.
const maxReadyDelay = 30 * time.Second

// notifySystemd reports the instance's state to systemd until ctx ends; see sd_notify(3). It sends READY once
// the instance has a role. If the election hangs, the status callback blocks, so the watchdog pings stop and
// systemd notices the hang.
func (a *app) notifySystemd(ctx context.Context, status func() admin.Status) {
	if a.getenv("NOTIFY_SOCKET") == "" {
		return
	}

	every := time.Second
	if us, err := strconv.Atoi(a.getenv("WATCHDOG_USEC")); err == nil && us > 0 {
		every = min(every, time.Duration(us)*time.Microsecond/3)
	}

	began := time.Now()
	for {
		s := status()
		text := "WATCHDOG=1\nSTATUS=" + publicRoleText(s.Instance)
		switch {
		case s.Master == nil:
			text += "; no master is known"
		case s.Master.ID != s.Instance.ID:
			text += "; " + s.Master.Name + " is master"
		}
		if s.Instance.State != admin.StateListening || time.Since(began) >= maxReadyDelay {
			text += "\nREADY=1"
		}

		a.sendToSystemd(text)

		if !timing.Sleep(ctx, every) {
			return
		}
	}
}

// publicRoleText formats the role of an instance for systemd, which shows it to every local user. So it has the code of
// the reason why the instance may not become master, and not its text, which can quote an error or a command's output.
func publicRoleText(i admin.Instance) string {
	peer := asPeer(i)
	peer.Barred = ""
	for _, reason := range i.Unready.Items() {
		if reason.Text == i.Barred {
			peer.Barred = "not ready: " + reason.Code
		}
	}
	return roleText(peer)
}

// extendStop requests the given time to stop from systemd, in case TimeoutStopSec= of the unit allows less.
func (a *app) extendStop(needed time.Duration) {
	a.sendToSystemd("EXTEND_TIMEOUT_USEC=" + strconv.FormatInt(needed.Microseconds(), 10))
}

// sendToSystemd sends one notification, if systemd listens.
func (a *app) sendToSystemd(text string) {
	if c, err := net.Dial("unixgram", a.getenv("NOTIFY_SOCKET")); err == nil {
		_, _ = c.Write([]byte(text))
		_ = c.Close()
	}
}
