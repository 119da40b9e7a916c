package diagnose

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// outageProperty is a property of the jar for Interlok. The jar names it in its declared reason while all channels of
// an adapter that has worked are down.
const outageProperty = "interlok.ha.outage"

// idProperty is another property of the jar. A started adapter names it in its declared reason once it has received a
// message that it would not recognise at a second delivery.
const idProperty = "interlok.ha.id"

const adviceUnrecognised = "unrecognised"

// moveDisconnectedAdapter advises a switchover if this master's adapter has lost all its channels.
func (f *Facts) moveDisconnectedAdapter(d *finding.Draft) {
	d.If(f.isMaster() && strings.Contains(f.declaredWait(), outageProperty)).
		Remedy("Move the service, because another machine may still reach what the channel connects to.").
		Run(f.here(), shell.Interlok("switchover"))
}

// adviseUnrecognised names the workflows whose messages the adapter would not recognise after a crash.
func adviseUnrecognised(f *Facts, l *findings) {
	if f.Work == nil || f.Work.Declared == nil {
		return
	}

	declared := f.Work.Declared
	lacksID := declared.State == admin.DeclaredStarted && strings.HasPrefix(declared.Reason, idProperty)
	l.report(lacksID, adviceUnrecognised, "",
		"The adapter on %q cannot recognise a message that is delivered again: %s.", f.here(), declared.Reason).
		Explain("After a crash, such a message is sent a second time, and is not listed as repeated.").
		Remedy("In the adapter's own bootstrap.properties, set sysprop.interlok.ha.id to the metadata keys that "+
			"identify a message. Do that on every machine, and restart the adapters.").
		Remedy("If the messages have no such metadata, look after each crash for those that were unfinished.").
		Run(f.here(), shell.Interlok("cache in-flight"))
}
