package franz

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// copyContent gives a record its own key, value and headers. In a rehearsal each run of the handler needs those,
// because the one before may have changed them.
func copyContent(r *kgo.Record) {
	r.Key = bytes.Clone(r.Key)
	r.Value = bytes.Clone(r.Value)
	r.Headers = slices.Clone(r.Headers)
	for i := range r.Headers {
		r.Headers[i].Value = bytes.Clone(r.Headers[i].Value)
	}
}
