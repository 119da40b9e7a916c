package log

import (
	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// Plugin writes events to a log. Several profilers may share it.
type Plugin struct{ log zerolog.Logger }

var _ profiler.Plugin = (*Plugin)(nil)

// New creates a plugin that writes events to the given log.
func New(log zerolog.Logger) *Plugin { return &Plugin{log} }

// levels maps a phase to its log level. Panicked and Exited are logged at the level of Failed.
var levels = [...]zerolog.Level{
	profiler.Started:   zerolog.TraceLevel,
	profiler.Completed: zerolog.DebugLevel,
	profiler.Failed:    zerolog.WarnLevel,
}

// Observe writes a line for each event that the logger's level allows.
func (p *Plugin) Observe(batch []profiler.Event) {
	for i := range batch {
		e := &batch[i]
		line := p.log.WithLevel(levels[min(e.Phase, profiler.Failed)])
		line = line.Str("id", e.ID).Stringer("kind", e.Step.Kind()).Str("step", e.Step.Name())
		if instance := e.Step.Instance(); instance != "" {
			line = line.Str("instance", instance)
		}

		line = line.Uint32("order", e.Order).Uint16("attempt", e.Attempt)
		if e.Phase != profiler.Started {
			line = line.Dur("took", e.Took)
		}
		if e.Detail != nil && e.Detail.Err != "" {
			line = line.Str("error", e.Detail.Err)
		}

		line.Msg("Step " + e.Phase.String())
	}
}
