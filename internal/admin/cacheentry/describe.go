package cacheentry

import (
	"cmp"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// DescribeEntry returns the description of an entry. The caller has to set Seq, AgeMs, Todo and Orphan,
// because they cannot be derived from the parameters.
func DescribeEntry(key string, value []byte, inFlight bool) admin.CacheEntry {
	e := admin.CacheEntry{Size: len(value), InFlight: inFlight}
	e.Key, e.KeyEncoding = admin.EncodeKey(key)

	if m, err := codec.Decode(value); err == nil {
		e.State = m.State.String()
		e.Workflow = m.Workflow
		e.Step = cmp.Or(m.FailedStep, m.Step)
		e.Attempts = m.Attempts
		e.Started = timeFromMillis(m.Started)
		e.Instance = m.Instance
		e.Epoch = m.Epoch

		e.IsRun = !m.IsMessage()
		e.NeedsRetry = e.IsRun && m.State == codec.Failed
		e.Delivered = m.IsDelivery()
		if e.Delivered && inFlight {
			e.NeedsRetry = m.Stage().IsSetAside()
			addEffectIDs(&e, m.Record().Effects)
		}
		e.Cancelled = m.Stage() == record.StageCancelled && !inFlight

		e.Digests = m.Digests
		e.Parcels = m.Parcels
		e.PartOf = m.PartOf
		for _, s := range m.Open() {
			e.Open = append(e.Open, admin.OpenStep{
				Step:    s.Name,
				Kind:    s.Kind.String(),
				Attempt: s.Attempt,
			})
		}
		addPublishes(&e, &m)
	}

	if inFlight {
		e.State = codec.InFlight.String()
	}
	return e
}

// DescribeItem returns an entry of the named cache together with its value.
func DescribeItem(cache string, e admin.CacheEntry, value []byte) admin.CacheItem {
	i := admin.CacheItem{Cache: cache, CacheEntry: e}
	i.Value, i.Encoding = admin.EncodeValue(value)
	if m, err := codec.Decode(value); err == nil {
		i.Message = &admin.CacheMessage{
			ID:       m.ID,
			Workflow: m.Workflow,
			Step:     m.Step,
			State:    m.State.String(),
			Attempts: m.Attempts,
			Started:  timeFromMillis(m.Started),
			Updated:  timeFromMillis(m.Updated),
			Error:    m.Error,
		}
		i.Message.Payload, i.Message.PayloadEncoding = admin.EncodeValue(m.Payload)
	}
	return i
}

// timeFromMillis converts Unix milliseconds to a Time. It returns nil for 0, and for years that RFC 3339
// cannot express.
func timeFromMillis(ms int64) *admin.Time {
	t := time.UnixMilli(ms).UTC()
	if ms == 0 || t.Year() < 1 || t.Year() > 9999 {
		return nil
	}
	return &admin.Time{Time: t}
}

// DescribeChange returns the CacheChange for the write of one entry.
func DescribeChange(cache string, seq uint64, op, key string, value []byte, inFlight bool) admin.CacheChange {
	e := DescribeEntry(key, value, inFlight)
	return admin.CacheChange{
		Cache:       cache,
		Seq:         seq,
		Op:          op,
		Key:         e.Key,
		KeyEncoding: e.KeyEncoding,
		Size:        e.Size,
		InFlight:    e.InFlight,
		State:       e.State,
		Workflow:    e.Workflow,
		Step:        e.Step,
		Error:       record.Cut(string(codec.ErrorOf(value)), record.MaxStoryError),
	}
}

// NewCacheLine converts an entry of the named cache to the export format.
func NewCacheLine(name string, e *cachetypes.Entry) admin.CacheLine {
	l := admin.CacheLine{Cache: name, InFlight: e.InFlight}
	l.Key, l.KeyEncoding = admin.EncodeKey(e.Key)
	value, encoding := admin.EncodeValue(e.Value)
	l.Value = &value
	l.Encoding = encoding
	return l
}
