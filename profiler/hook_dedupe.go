package profiler

import "context"

// Dedupe returns a function that calls fn for a message, unless seen.Seen reports that the message is done.
// In that case the function returns nil. A message without an id is always passed to fn.
//
// Inside a workflow, the message may be a parcel, which a producer sends under an id of its own. Only a producer with
// [Fence] marks that id as done. Every Dedupe then skips it, so give that option only to the parcel's last producer.
func Dedupe[M interface{ ID() string }](
	seen interface{ Seen(id string) bool }, fn func(ctx context.Context, m M) error,
) func(ctx context.Context, m M) error {
	return func(ctx context.Context, m M) error {
		if id := m.ID(); id != "" && seen.Seen(id) {
			return nil
		}
		return fn(ctx, m)
	}
}
