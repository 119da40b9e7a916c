package delivery

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Outputs has the facts from which folder.Produce concludes that a file may be incomplete. Each attempt has one, and so
// has each try of a part, because the files of different parts are independent.
type Outputs struct {
	// SkippedFile says that a call of Produce has not run its function, because an earlier try had written the file.
	SkippedFile atomic.Bool
	// IsRehearsed says that a rehearsal has caused that skipping. A report would then concern each correct receipt too.
	IsRehearsed bool

	// hasDrafts spares the effects of most handlers the mutex.
	hasDrafts atomic.Bool
	mu        sync.Mutex // guards drafts
	drafts    []*draft
}

// OutputsKey is the key under which the context of a handler or a part has its *Outputs.
type OutputsKey struct{}

// OutputsOf returns the Outputs of the attempt or the part in ctx. Outside of a delivery it returns an unused one.
func OutputsOf(ctx context.Context) *Outputs {
	if o, ok := ctx.Value(OutputsKey{}).(*Outputs); ok {
		return o
	}
	return new(Outputs)
}

// FollowsEachKey is the key under which the context of a handler or a part has the result of [FollowsEach].
type FollowsEachKey struct{}

// FollowsEach reports whether the handler in ctx, or one around it, has called Each. It is false inside a part.
func FollowsEach(ctx context.Context) bool {
	follows, _ := ctx.Value(FollowsEachKey{}).(bool)
	return follows
}

// draft is a file that is being written. Only the goroutine that writes it uses size and isReported.
type draft struct {
	path, goroutine string
	size            func() int64
	isReported      bool
}

// Watch registers a file that the calling goroutine writes until it calls stop. size returns the bytes so far.
func (o *Outputs) Watch(path string, size func() int64) (stop func()) {
	d := &draft{path: path, goroutine: currentGoroutine(), size: size}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.drafts = append(o.drafts, d)
	o.hasDrafts.Store(true)

	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.drafts = slices.DeleteFunc(o.drafts, func(other *draft) bool { return other == d })
		o.hasDrafts.Store(len(o.drafts) > 0)
	}
}

// DraftSize is the size that a file had when an effect began.
type DraftSize struct {
	draft *draft
	size  int64
}

// AppendSizes appends the sizes of the files that the calling goroutine is writing. The files of other goroutines are
// left out, because those may well grow beside an effect.
func (o *Outputs) AppendSizes(sizes []DraftSize) []DraftSize {
	if !o.hasDrafts.Load() {
		return sizes
	}

	o.mu.Lock()
	drafts := slices.Clone(o.drafts)
	o.mu.Unlock()

	goroutine := currentGoroutine()
	for _, d := range drafts {
		if d.goroutine == goroutine {
			sizes = append(sizes, DraftSize{d, d.size()})
		}
	}
	return sizes
}

// HasGrown reports whether the file has grown since, and returns its path. It returns true only once for each file.
func (s DraftSize) HasGrown() (path string, _ bool) {
	if s.draft.isReported || s.draft.size() == s.size {
		return "", false
	}
	s.draft.isReported = true
	return s.draft.path, true
}

// currentGoroutine returns the number of the calling goroutine. A context would not show whether an effect runs inside
// the function that writes a file, because that function may pass on the context of its handler.
func currentGoroutine() string {
	stack := make([]byte, 32)
	stack = stack[:runtime.Stack(stack, false)]
	number, _, _ := strings.Cut(strings.TrimPrefix(string(stack), "goroutine "), " ")
	return number
}
