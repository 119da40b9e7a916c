package workflows

import (
	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowserver"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// Config has what the engine needs of its instance.
type Config struct {
	Cache    cache.Internal
	Profiler *profiler.Profiler
	// Engine has the other settings. New sets its fields Cache, Entries, Spec and Spans.
	Engine runs.Config
}

// Engine is the engine of workflows, together with what it supplies to the other parts of an instance.
type Engine struct {
	*runs.Engine
	kind Runs
	log  zerolog.Logger
}

// New creates an engine that stores its runs in the default cache.
func New(cfg Config) (*Engine, error) {
	entries, err := cfg.Cache.Named(cache.DefaultName)
	if err != nil {
		return nil, err
	}

	settings := cfg.Engine
	settings.Cache = cfg.Cache
	settings.Entries = entries
	settings.Spans = func() runs.SpanSource { return newRunSpans(cfg.Profiler) }
	settings.Spec = func() runs.Spec {
		s := entries.Spec()
		return runs.Spec{MaxEntries: s.MaxEntries, HasLocalWrites: s.LocalPuts || s.LocalUpdates}
	}

	engine := runs.New(settings)
	kind := Runs{Engine: engine, Cache: cfg.Cache, Entries: entries, Target: settings.Target}
	return &Engine{Engine: engine, kind: kind, log: settings.Log}, nil
}

// Kind returns the part that describes and changes runs for package messages.
func (e *Engine) Kind() kinds.Runs { return e.kind }

// Routes returns the handlers under /v1/flow for one listener, whose limits they share.
func (e *Engine) Routes(writes, streams, lists *apihttp.Semaphore) map[string]apihttp.Handler {
	cfg := flowserver.Config{Engine: e.Engine, Writes: writes, Streams: streams, Lists: lists, Log: e.log}
	return flowserver.Routes(cfg)
}
