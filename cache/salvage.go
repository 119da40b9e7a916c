package cache

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"sort"
)

// A file that was set aside is mostly an old part of the cluster's log. Writing that part again would undo later
// changes, so only what the file has beyond the last common record is of use.

// Term is the part of the log that one master has written.
type Term struct {
	Epoch  uint64 `json:"epoch"`
	Master string `json:"master"` // id of the instance
	From   uint64 `json:"from"`   // number of the first record
}

// Terms returns the terms of this copy's log, the oldest first.
func (c *Cache) Terms() (all []Term) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.own.history {
		all = append(all, Term{s.reign.Epoch, s.reign.Instance.String(), s.from})
	}
	return all
}

// Salvaged is the last change of a key in a file, which the cluster's log lacks.
type Salvaged struct {
	Cache string
	Entry
	Removed bool // whether the change is a removal
	Existed bool // whether the key had an entry at the last record that the file and the cluster share
}

// Salvage reads a file like [ReadCopy], and returns the changes that a log with these terms and this last record does
// not have. shared is the last record that both have, or 0 if they have none in common.
func Salvage(file io.Reader, terms []Term, last uint64) (lost []Salvaged, shared uint64, err error) {
	keys := lives{}
	f, err := salvageFile(file, keys)
	if err != nil {
		return nil, 0, err
	}
	var history []span
	for _, t := range terms {
		s := span{reign: Reign{Epoch: t.Epoch}, from: t.From}
		id, _ := hex.DecodeString(t.Master) // an invalid id matches no term of the file
		copy(s.reign.Instance[:], id)
		history = append(history, s)
	}
	entries, end := f.entries(), f.ring.last
	if len(entries) > 0 { // a snapshot can have entries whose records the file has lost
		end = max(end, entries[len(entries)-1].n)
	}
	shared = fork(history, last, f.history, end)
	for _, h := range entries {
		if name, key := h.t.spec.Name, h.e.key(); h.n > shared {
			e := Entry{Key: key, Value: h.e.value(), N: h.n, InFlight: h.e.inFlight}
			lost = append(lost, Salvaged{Cache: name, Entry: e, Existed: keys[cacheKey{name, key}].existsAt(shared)})
		}
	}
	for k, l := range keys {
		if l.removed > shared && l.existsAt(shared) {
			e := Entry{Key: k.key, N: l.removed}
			lost = append(lost, Salvaged{Cache: k.cache, Entry: e, Removed: true, Existed: true})
		}
	}
	return lost, shared, nil
}

// salvageFile reads what it can of a file. keys may be nil.
func salvageFile(file io.Reader, keys lives) (fileCopy, error) {
	f := fileCopy{replica: newReplica(&unlimited), salvage: true, keys: keys}
	if err := f.load(file, &unlimited); f.totals().entries+len(keys) == 0 && !errors.Is(err, io.EOF) {
		return f, fmt.Errorf("cannot read the cache file: %w", err)
	}
	return f, nil
}

// unlimited is the configuration of a copy that evicts nothing.
var unlimited = Config{RingBytes: segmentSize, MaxBytes: 1 << 62}

type cacheKey struct{ cache, key string }

// lives has the life of each key that the records of a file change.
type lives map[cacheKey]life

// life says when a key had an entry.
type life struct {
	turns   []uint64 // the records that create the entry and end it, in turns
	removed uint64   // the last of them, if that is a removal, and no eviction or expiry
}

func (l life) existsAt(n uint64) bool {
	return sort.Search(len(l.turns), func(i int) bool { return l.turns[i] > n })%2 == 1
}

// note adds the records in b, before r applies them. n is the number of the first one.
func (all lives) note(r *replica, b []byte, n uint64) {
	var names [MaxCaches]string
	for i, t := range r.index {
		names[i] = t.spec.Name
	}
	for rec := (record{}); len(b) > 0; n++ {
		var err error
		if b, err = rec.parse(b); err != nil || rec.cache >= MaxCaches {
			return // r refuses these records too
		}
		if rec.op == opDeclare {
			names[rec.cache] = string(rec.key)
		}
		if rec.op >= OpOrphan {
			continue
		}
		k := cacheKey{names[rec.cache], string(rec.key)}
		l := all[k]
		if t := r.named(k.cache); l.turns == nil && t != nil && t.peek(k.key) != nil {
			l.turns = []uint64{min(n, t.peek(k.key).n)} // the entry comes from the snapshot
		}
		if exists, writes := len(l.turns)%2 == 1, rec.op < OpRemove; exists != writes {
			l.turns, l.removed = append(l.turns, n), 0
			if rec.op == OpRemove {
				l.removed = n
			}
		}
		all[k] = l
	}
}
