// Package woven is where the packages of a woven program find their common profiler. The command weave adds this one
// file to the build, as a package of the program's own module. So it can use only the public names of package profiler,
// which does all the reporting.
package woven

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// maxID is the length of the longest id that an instance accepts, in bytes.
const maxID = 1 << 10

// ownProfiler returns the profiler for the steps whose context has none. It is nil if no instance has started the
// program. It does not call profiler.Connect, because a service that runs in warm standby must not wait for mastership.
var ownProfiler = sync.OnceValues(func() (*profiler.Profiler, error) {
	if os.Getenv("INTERLOK_HA_SOCKET") == "" {
		return nil, nil
	}

	plugins, err := profiler.Open("failover", profiler.PluginConfig{})
	if err != nil {
		return nil, err
	}
	p, err := profiler.New(profiler.Config{Plugins: plugins})
	if err != nil {
		return nil, err
	}

	go func() { _ = p.Run(context.Background()) }() // It never returns.
	return p, nil
})

// Step is a function into which the command weave has inserted calls.
type Step struct {
	kind    profiler.Kind
	name    string
	options []profiler.StepOption

	warned sync.Once
	steps  sync.Map // steps has a *profiler.Step for each *profiler.Profiler with which the function has run.
}

// New creates a step of the kind that profiler.ParseKind returns. option is fence, once, again or "".
func New(kind, name, option string) *Step {
	s := &Step{kind: profiler.ParseKind(kind), name: name}
	switch {
	case option == "fence":
		s.options = append(s.options, profiler.Fence())
	case option == "once":
		s.options = append(s.options, profiler.Once())
	case option == "again":
		s.options = append(s.options, profiler.Again())
	case s.kind == profiler.Producer:
		s.options = append(s.options, profiler.Nest()) // Its context then names the message that it has joined.
	}
	return s
}

// Begin calls profiler.Step.Begin, with the profiler of the message in ctx if there is one. Both arguments may be nil.
// After an error the function must not run. Only a workflow or a producer gets one.
func (s *Step) Begin(ctx context.Context, id func() string) (context.Context, profiler.Span, error) {
	hasContext := ctx != nil
	if !hasContext {
		ctx = context.Background()
	}
	mayBeRefused := s.kind == profiler.Workflow || s.kind == profiler.Producer

	p, err := profilerFor(ctx)
	if err != nil && mayBeRefused {
		return ctx, profiler.Span{}, err
	}
	if p == nil {
		return ctx, profiler.Span{}, nil
	}

	step := s.in(p)
	if mayBeRefused {
		// This declares the step as woven, so that an inner workflow keeps its message in flight.
		ctx = context.WithValue(ctx, (*profiler.Step)(nil), step)
	}

	ctx, span, err := step.Begin(ctx, readID(id))
	if err != nil {
		if profiler.Duplicate(ctx) != nil {
			s.warned.Do(func() { slog.Warn(err.Error()) }) // A go statement drops the error.
		}
		return ctx, span, err
	}

	// Without a context, a producer outside any workflow looks like one that sends a parcel within a workflow.
	if s.kind == profiler.Producer && !hasContext && profiler.ID(ctx) == "" {
		err = fmt.Errorf("profiler: the producer %s has no context, and its id is that of no running workflow; "+
			"add a parameter for the context, and pass that of its caller", s.name)
		span.End(&err)
		s.warned.Do(func() { slog.Warn(err.Error()) }) // The caller may ignore the error.
	}
	return ctx, span, err
}

// profilerFor returns the profiler that records the message in ctx, or else the one that woven steps share.
func profilerFor(ctx context.Context) (*profiler.Profiler, error) {
	if p, ok := ctx.Value((*profiler.Profiler)(nil)).(*profiler.Profiler); ok {
		return p, nil
	}
	return ownProfiler()
}

// in returns the step of p that stands for s, and creates it on first use.
func (s *Step) in(p *profiler.Profiler) *profiler.Step {
	step, ok := s.steps.Load(p)
	if !ok {
		step, _ = s.steps.LoadOrStore(p, p.Step(s.kind, s.name, s.options...))
	}
	return step.(*profiler.Step)
}

// readID returns the result of id, or "" if an instance would not accept that. It also returns "" after a panic, as on
// a nil message, because inserted code must not crash the program.
func readID(id func() string) (text string) {
	if id == nil {
		return ""
	}
	defer func() { _ = recover() }()

	text = id()
	if len(text) > maxID || !utf8.ValidString(text) {
		return ""
	}
	return text
}

// String is the name by which inserted code refers to string, which the program may have redeclared.
type String = string

// Number formats an integer of any type as an id. For 0 it returns "", because such an id was probably never set.
func Number(n any) string {
	if text := fmt.Sprintf("%d", n); text != "0" {
		return text
	}
	return ""
}
