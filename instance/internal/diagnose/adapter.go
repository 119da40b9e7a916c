package diagnose

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/finding"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// outageProperty is a property of the jar for Interlok. The jar names it in its declared reason while all channels of
// an adapter that has worked are down.
const outageProperty = "interlok.ha.outage"

// moveDisconnectedAdapter advises a switchover if this master's adapter has lost all its channels.
func (f *Facts) moveDisconnectedAdapter(d *finding.Draft) {
	d.If(f.isMaster() && strings.Contains(f.declaredWait(), outageProperty)).
		Remedy("Move the service, because another machine may still reach what the channel connects to.").
		Run(f.here(), shell.Interlok("switchover"))
}
