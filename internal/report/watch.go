package report

import (
	"context"
	"sync/atomic"
)

// Watch is a context that counts the uses through which its holder can notice that it has ended. An adapter gives one
// to a handler, to find out whether the handler may have given up. Each step gets a Watch of its own, whose uses count
// for the handler unless the step completes. The methods that context.Context lacks do nothing if the Watch is nil.
type Watch struct {
	context.Context                 // has the values and the deadline
	source          context.Context // ends at the same time, and can be used without being counted
	outer           *Watch          // also counts the uses of this Watch; may be nil
	uses            atomic.Int64

	// own counts only what the step itself does with a context that its fence has derived from this one. It may be nil.
	own *Watch
}

type watchKey struct{}

// NewWatch returns the context for a handler.
func NewWatch(ctx context.Context) *Watch { return &Watch{Context: ctx, source: ctx} }

// WatchStep returns the context for a step that is called with ctx. The Watch is nil unless [Unwatch] finds one.
func WatchStep(ctx context.Context) (context.Context, *Watch) {
	ctx, outer := Unwatch(ctx)
	if outer == nil {
		return ctx, nil
	}
	w, _ := ctx.(*Watch)
	w.outer = outer
	return w, w
}

// Unwatch returns an equal context whose uses do not count, and the Watch that would have counted them. It returns ctx
// and nil if ctx has no Watch, or has a cancellation of its own, which was counted when it was derived.
func Unwatch(ctx context.Context) (context.Context, *Watch) {
	if ctx == nil {
		return nil, nil
	}
	outer, _ := ctx.Value(watchKey{}).(*Watch)
	if outer == nil || ctx.Done() != outer.source.Done() {
		return ctx, nil
	}
	outer.add(-1) // the comparison has called its Done
	return &Watch{Context: ctx, source: outer.source}, outer
}

// Done counts as a use, because it is unknown whether the caller goes on to receive from the channel.
func (w *Watch) Done() <-chan struct{} {
	w.Note()
	return w.source.Done()
}

// Err counts as a use if it returns an error.
func (w *Watch) Err() error {
	err := w.source.Err()
	if err != nil {
		w.Note()
	}
	return err
}

// Value returns the Watch itself for watchKey.
func (w *Watch) Value(key any) any {
	if key == (watchKey{}) {
		return w
	}
	return w.Context.Value(key)
}

// Note counts a use, such as a failed read from a connection that ends with the context.
func (w *Watch) Note() { w.add(1) }

// Used reports whether the holder of the context can have noticed its end.
func (w *Watch) Used() bool { return w != nil && w.uses.Load() > 0 }

// Complete takes back the uses of a step that has completed. Later uses of its context count again.
func (w *Watch) Complete() {
	if w != nil {
		w.outer.add(-w.uses.Swap(0))
	}
}

// CompleteUnchecked is Complete for a step that cannot report an error. Such a step may have given up if it can have
// noticed the end of its context, so its uses then go on counting.
func (w *Watch) CompleteUnchecked() {
	if w == nil {
		return
	}
	if unaware := w.own != nil && !w.own.Used(); unaware || w.source.Err() == nil {
		w.Complete()
	}
}

// Fenced wraps the context that a fence has derived from w, so that the fence's use is not taken for the step's.
func (w *Watch) Fenced(ctx context.Context) context.Context {
	if w == nil {
		return ctx
	}
	w.own = NewWatch(ctx)
	return w.own
}

func (w *Watch) add(n int64) {
	for ; w != nil; w = w.outer {
		w.uses.Add(n)
	}
}
