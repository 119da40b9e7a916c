package report

import (
	"cmp"
	"context"
	"sync/atomic"
)

// Watch is a context that records whether its holder can have noticed a cancellation. An HTTP handler that returns
// without a response may have succeeded, or may have given up because its context has ended. To distinguish the two, an
// adapter gives the handler a Watch, which counts its uses: calls of Done, and calls of Err that return an error.
//
// Each step inside the handler gets a Watch of its own, whose uses count for the handler unless the step completes. The
// methods that context.Context lacks do nothing if the Watch is nil.
type Watch struct {
	context.Context                 // Context provides the values and the deadline.
	source          context.Context // source ends at the same time, but its uses are not counted.
	outer           *Watch          // outer also counts the uses of this Watch. It may be nil.
	uses            atomic.Int64

	// own is the Watch that a fenced step has received from [Watch.Fenced], or nil. It counts only the uses by the
	// step's code, whereas this Watch also counts those by the fence.
	own *Watch
	// unchecked counts the steps that cannot return an error, and that have returned after they could notice the end of
	// the context. Such a step may have given up without a sign.
	unchecked atomic.Int64
	// producer says that this is the Watch of a producer.
	producer bool
	// published says that a producer has completed. All Watches of a request share it.
	published *atomic.Bool
}

type watchKey struct{}

// PublishedKey is the context key of an *atomic.Bool, which says that a producer of the message has completed. The
// [Watch] of the message's handler shares that flag. So even a producer that has no Watch, because it has found the
// message by its id and not in its context, can set it.
type PublishedKey struct{}

// NewWatch returns the context for a handler.
func NewWatch(ctx context.Context) *Watch {
	published, ok := ctx.Value(PublishedKey{}).(*atomic.Bool)
	if !ok {
		published = new(atomic.Bool)
	}

	if m := From(ctx); m.Open.Load() {
		m.published.Store(published)
	}
	return &Watch{Context: ctx, source: ctx, published: published}
}

// NotePublished tells the Watch of the message's handler, if there is one, that a producer has completed.
func (m *Message) NotePublished() {
	if published := m.published.Load(); published != nil {
		published.Store(true)
	}
}

// WatchStep returns the context for a step that is called with ctx, and a new Watch that counts the step's uses of it.
// There is such a Watch if ctx ends together with the Watch of a handler. A producer inside a watched handler gets one
// in any case, so that its completion is recorded. Otherwise the results are ctx and nil.
func WatchStep(ctx context.Context, producer bool) (context.Context, *Watch) {
	ctx, outer := Unwatch(ctx)
	if outer != nil {
		w, _ := ctx.(*Watch)
		w.outer = outer
		w.producer = producer
		return w, w
	}

	if producer && ctx != nil {
		if request, ok := ctx.Value(watchKey{}).(*Watch); ok { // as after context.WithoutCancel
			w := &Watch{Context: ctx, source: ctx, producer: true, published: request.published}
			return w, w
		}
	}
	return ctx, nil
}

// Unwatch returns a context like ctx in which calls of Done and Err do not count for the handler, and the Watch that
// would have counted them. It returns ctx and nil if ctx has no Watch, or has a cancellation of its own, which was
// counted when it was derived.
func Unwatch(ctx context.Context) (context.Context, *Watch) {
	if ctx == nil {
		return nil, nil
	}

	outer, _ := ctx.Value(watchKey{}).(*Watch)
	if outer == nil || ctx.Done() != outer.source.Done() {
		return ctx, nil
	}

	outer.add(-1) // the comparison has called its Done
	return &Watch{Context: ctx, source: outer.source, published: outer.published}, outer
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

// Note records that the holder can have noticed the end of the context in another way, such as a failed read from a
// connection that ends with it.
func (w *Watch) Note() { w.add(1) }

// Used reports whether the holder of the context can have noticed its end, and so may have given up. That includes a
// step without an error result that has noticed it, unless a producer of the request has completed. Programs
// rely on a request not running again once it has published.
func (w *Watch) Used() bool {
	if w == nil {
		return false
	}
	return w.uses.Load() > 0 || (w.unchecked.Load() > 0 && !w.published.Load())
}

// Complete is called when the Watch's step has completed. What the step has done with its context so far then no longer
// suggests that the handler has given up. Later uses count again.
func (w *Watch) Complete() {
	if w == nil {
		return
	}

	w.outer.add(-w.uses.Swap(0))
	w.outer.addUnchecked(-w.unchecked.Swap(0))
	if w.producer {
		w.published.Store(true)
	}
}

// CompleteUnchecked is called in place of Complete when a step has returned that cannot report an error. If the context
// has ended and the step can have noticed that, it may have given up, and the outer Watches record that. Otherwise the
// step counts as completed.
func (w *Watch) CompleteUnchecked() {
	if w == nil || w.source.Err() == nil || !cmp.Or(w.own, w).Used() {
		w.Complete()
		return
	}

	w.outer.addUnchecked(1)
	w.outer.add(-w.uses.Swap(0))
}

// Fenced returns the context for the code of a fenced step. ctx is the context that the fence has derived from w, and
// deriving it has counted as a use of w. The result is a new Watch, which counts only the step's own uses.
func (w *Watch) Fenced(ctx context.Context) context.Context {
	if w == nil {
		return ctx
	}
	w.own = &Watch{Context: ctx, source: ctx, published: w.published}
	return w.own
}

// add adds n to the uses of w, and of all Watches around it.
func (w *Watch) add(n int64) {
	for ; w != nil; w = w.outer {
		w.uses.Add(n)
	}
}

func (w *Watch) addUnchecked(n int64) {
	for ; w != nil; w = w.outer {
		w.unchecked.Add(n)
	}
}
