package adminserver

import (
	"net/http"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// This file has what is left out for a reader, who is a caller with the token of failover.admin.reader.token.file. It
// is applied to the finished answer, so it also covers what a slave has received from the master.

// readerKey is the context key that marks the request of a reader.
type readerKey struct{}

func isReader(r *http.Request) bool { return r.Context().Value(readerKey{}) != nil }

// readersStatus leaves out the arguments of the command, which may contain a password.
func readersStatus(s admin.Status) admin.Status {
	s.ReadOnly = true
	if s.Workload != nil {
		s.Workload = new(*s.Workload)
		s.Workload.Command = publicWorkload(*s.Workload).Command
	}
	return s
}

// readersMessage leaves out the inputs, the results and the values of signals.
func readersMessage(d admin.MessageDetail) admin.MessageDetail {
	d.Timeline = withoutValues(d.Timeline)
	d.Story = withoutValues(d.Story)
	return d
}

func withoutValues(events []admin.MessageEvent) []admin.MessageEvent {
	events = slices.Clone(events)
	for i := range events {
		events[i].Value = nil
		events[i].Encoding = ""
		events[i].Preview = ""
	}
	return events
}
