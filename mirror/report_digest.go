package mirror

import (
	"context"
	"slices"

	"github.com/interlok-ha/interlok-ha/profiler"
)

type digestKey struct{}

// WithDigest returns the context with which to begin a fenced producer, so that its digest is stored when it
// completes. The digest is a text of the caller's choice that identifies what the producer publishes, such as a hash of
// the content. It is cut to [MaxDigest] bytes.
//
// A successor that is about to publish compares its own digest with [Message].Digests. So it can distinguish a repeated
// publish from a different one of the same producer.
func WithDigest(ctx context.Context, digest string) context.Context {
	return context.WithValue(ctx, digestKey{}, digest[:min(len(digest), MaxDigest)])
}

// setDigest stores the digest from ctx with the step of the event. A step that is running already keeps its digest.
func (f *flight) setDigest(ctx context.Context, e *profiler.Event) {
	if i := f.stepIndex(e); i >= 0 && !f.steps[i].fenced {
		f.steps[i].digest, _ = ctx.Value(digestKey{}).(string)
	}
}

// addDigest records the digest of a publish that has completed. It may be empty.
func (f *flight) addDigest(digest string) {
	if digest != "" && !slices.Contains(f.Digests, digest) {
		f.Digests = append(f.Digests[max(0, len(f.Digests)+1-MaxSteps):], digest)
	}
}
