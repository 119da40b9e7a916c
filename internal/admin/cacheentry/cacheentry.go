// Package cacheentry describes an entry of the cache in the same way for a running instance and for a file.
package cacheentry

import (
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// Describe converts a cache entry to the form that the API returns, without the value.
func Describe(e *cachetypes.Entry) admin.CacheEntry {
	d := DescribeEntry(e.Key, e.Value, e.InFlight)
	d.Seq = e.N
	d.AgeMs = e.Age.Milliseconds()
	if o := e.Orphan; o != nil {
		d.Orphan = &admin.Orphan{Epoch: o.Epoch, Seq: o.N, Master: e.From.String()}
	}
	return d
}
