package instance

import (
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/instance/internal/workflows"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

// This file wires the extension for durable workflows. The rest of the instance uses [runEngine].

// openRuns creates the engine of workflows.
func (n *Node) openRuns() error {
	var counter meter.Counter = n.profile
	if !n.isRecorded { // The profile's plugin then counts the runs too.
		counter = nil
	}

	settings := runs.Config{
		Counter:  counter,
		TermEnds: n.endOfTerm,
		Target:   n.target,
		Install:  n.install,
		Instance: n.settings.Name,
		Master:   func() bool { return n.manager.Guard().Open() },
		Other:    func() string { return roles.Followed(n.view()).Name },
		Log:      n.cfg.Log,

		ReportedBefore: n.ledger.ReportedBefore,
		NotRehearsed:   n.rehearsalWarner(),
	}
	engine, err := workflows.New(workflows.Config{Cache: n.cache, Profiler: n.profiler, Engine: settings})
	if err == nil {
		n.runs = engine
	}
	return err
}

// Flows is for package ha. It returns the engine of workflows, and a function that reports whether that engine works as
// master now.
func (n *Node) Flows() (engine flowapi.Engine, leads func() bool) {
	return n.runs.(*workflows.Engine).Engine, n.runs.Leads
}
