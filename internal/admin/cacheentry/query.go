package cacheentry

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// Fits reports whether e matches the query's State, Workflow, OlderMs and Prefix filters.
func Fits(q admin.CacheQuery, e *admin.CacheEntry) bool {
	if key, _ := e.RawKey(); !strings.HasPrefix(key, q.Prefix) || e.AgeMs < q.OlderMs {
		return false
	}

	// The notes of `acknowledge` look like done messages, but a filter for messages must not select them.
	if codec.IsAcknowledgementKey(e.Key) {
		return q.State == "" && q.Workflow == "" && q.OlderMs == 0
	}

	stateFits := q.State == "" || e.State == q.State
	workflowFits := q.Workflow == "" || e.Workflow == q.Workflow
	return stateFits && workflowFits
}
