package cacheapi

import (
	"fmt"
	"strings"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// checkKeepsRun returns an error if a put would replace the record of a workflow's run. That includes another version
// of the same run, which could make completed steps run again.
func checkKeepsRun(n *cache.Named, key string, value []byte) error {
	if !strings.HasPrefix(key, codec.RunPrefix) && !codec.IsNoteKey(key) {
		return nil
	}
	if old, ok := n.Message(key); !ok || !isRunRecord(old.Value) || !n.Replaces(key, value) {
		return nil
	}

	advice := "choose a key that does not begin with flow/ or flow-part/"
	if isRunRecord(value) {
		advice = "no other version may replace a run, because its steps could run again; " +
			"send the signals again that the run lacks, or cancel it again"
	}
	return apierror.New(admin.KindRefused, fmt.Sprintf("the key %q belongs to a run of a workflow", key), advice)
}

// isRunRecord reports whether a value of the cache is the record of a workflow's run.
func isRunRecord(value []byte) bool {
	m, err := codec.Decode(value)
	return err == nil && !m.IsMessage()
}
