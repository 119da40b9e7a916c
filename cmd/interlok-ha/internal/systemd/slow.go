package systemd

import (
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/units"
)

// systemd accepts an order of another user than root only after polkit has answered. On a busy machine, polkit 122 now
// and then stalls until it gives its rules up, which it does after 15 s. That is longer than the default stop timeout,
// so the units are then killed without having received their signal to stop.

// slowOrder is the time from which an order counts as slow.
const slowOrder = 5 * time.Second

// noteOrder keeps advice about the last order that systemd was slow to accept.
func (d *Driver) noteOrder(began time.Time, took time.Duration) {
	if took < slowOrder {
		return
	}
	d.slowOrder.Store(&units.Advice{
		Kind: units.SystemdSlow,
		Text: fmt.Sprintf("at %s systemd left an order of this instance unanswered for %v, which delays a takeover "+
			"and can make a planned stop kill the service; if journalctl -u polkit names a runaway script then, "+
			"raise failover.workload.stop.timeout by 15s; to clear this: interlok-ha acknowledge",
			began.Format(time.DateTime), took.Truncate(time.Second)),
	})
}
