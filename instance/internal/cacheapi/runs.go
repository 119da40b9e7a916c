package cacheapi

import (
	"fmt"
	"strings"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/apierror"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// wouldReplaceRun reports whether a put must be skipped, because it would replace the record of a workflow's run. If
// the new value is such a record too, it comes from an import. Storing it would make completed steps run again, so the
// put is skipped without an error. For any other value, wouldReplaceRun also returns an error.
func wouldReplaceRun(n *cache.Named, key string, value []byte) (bool, error) {
	if !strings.HasPrefix(key, codec.RunPrefix) && !codec.IsNoteKey(key) {
		return false, nil
	}
	if old, ok := n.Message(key); !ok || !isRunRecord(old.Value) || !n.Replaces(key, value) {
		return false, nil
	}

	if isRunRecord(value) {
		return true, nil
	}
	return true, apierror.New(admin.KindRefused, fmt.Sprintf("the key %q belongs to a run of a workflow", key),
		"choose a key that does not begin with flow/ or flow-part/")
}

// isRunRecord reports whether a value of the cache is the record of a workflow's run.
func isRunRecord(value []byte) bool {
	m, err := codec.Decode(value)
	return err == nil && !m.IsMessage()
}
