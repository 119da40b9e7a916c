package codec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strconv"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A journal stores its undos and checkpoints among its effects, as completed effects with a reserved name. The id of
// such an entry is a hash, and its result is JSON. This file separates the three lists, and merges them again.

const (
	undoName       = "(undo)"
	checkpointName = "(each)"
	entryKeySize   = 36
)

// UndoKey returns record.Undo.Key for the undo whose effect has this name and id.
func UndoKey(name, id string) string { return record.Key("", "", "", name, id) }

// CheckpointKey returns record.Checkpoint.Key for the parts with this name.
func CheckpointKey(name string) string { return record.Key("", "", "", checkpointName, name) }

// IsUndoEntry reports whether the entry with this name and id stores an undo.
func IsUndoEntry(name, id string) bool { return name == undoName && len(id) == entryKeySize }

// IsCheckpointEntry reports whether the entry with this name and id stores a checkpoint.
func IsCheckpointEntry(name, id string) bool {
	return name == checkpointName && len(id) == entryKeySize
}

// NewUndo returns the decision for the undo whose effect has this name and id. The caller sets its Order.
func NewUndo(name, id string) record.Undo {
	encoded, _ := json.Marshal([2]string{name, id}) // Strings can always be encoded.
	return record.Undo{Name: name, ID: id, Key: UndoKey(name, id), Tries: 1, Encoded: encoded, Outer: true}
}

// UndoEntry returns the entry that stores an undo.
func UndoEntry(u *record.Undo) record.Effect {
	e := record.Effect{Name: undoName, ID: u.Key, Order: u.Order, Tries: u.Tries, Result: u.Encoded, Outer: u.Outer}
	if u.Encoded != nil {
		e.State = record.EffectCompleted
	}
	return e
}

// UndoIn is the reverse of [UndoEntry].
func UndoIn(e *record.Effect) record.Undo {
	u := record.Undo{Key: e.ID, Order: e.Order, Tries: e.Tries, Encoded: e.Result, Outer: e.Outer}

	var names [2]string
	if json.Unmarshal(e.Result, &names) == nil {
		u.Name = names[0]
		u.ID = names[1]
	}
	return u
}

// CheckpointEntry returns the entry that stores a checkpoint.
func CheckpointEntry(p *record.Checkpoint) record.Effect {
	e := record.Effect{Name: checkpointName, ID: p.Key, Order: p.Order, State: record.EffectCompleted, Tries: 1}
	e.Outer = true
	e.Result = p.Unreadable
	if p.Unreadable == nil {
		e.Result = encodeCheckpoint(p)
	}
	return e
}

// checkpointIn is the reverse of [CheckpointEntry].
func checkpointIn(e *record.Effect) *record.Checkpoint {
	p, err := ParseCheckpoint(e.Result)
	if err != nil {
		p = &record.Checkpoint{Unreadable: append([]byte{}, e.Result...)}
	}

	p.Key = e.ID
	p.Order = e.Order
	return p
}

// addEntry adds a stored entry to the list of its kind.
func addEntry(j *record.Journal, e *record.Effect) {
	switch {
	case IsUndoEntry(e.Name, e.ID):
		j.Undos = append(j.Undos, UndoIn(e))
	case IsCheckpointEntry(e.Name, e.ID):
		j.Checkpoints = append(j.Checkpoints, checkpointIn(e))
	default:
		j.Effects = append(j.Effects, *e)
	}
}

// reservedEntries returns the entries that store the undos and the checkpoints of a journal, in their order.
func reservedEntries(j *record.Journal) (all []record.Effect) {
	all = slices.Grow(all, len(j.Undos)+len(j.Checkpoints))
	for i := range j.Undos {
		all = append(all, UndoEntry(&j.Undos[i]))
	}
	for _, p := range j.Checkpoints {
		all = append(all, CheckpointEntry(p))
	}

	slices.SortStableFunc(all, func(a, b record.Effect) int { return cmp.Compare(a.Order, b.Order) })
	return all
}

// Parts counts the parts of a message, and returns nil if it has none. It decodes only a journal that may have some.
func (m *Envelope) Parts() *delivery.PartCounts {
	if !bytes.Contains(m.journal, []byte(checkpointName)) {
		return nil
	}

	r := m.Record()
	return r.CountParts(r.Checkpoints...)
}

// ErrCheckpoint says that a stored checkpoint cannot be decoded.
var ErrCheckpoint = errors.New("the checkpoint of the parts is damaged")

// ParseCheckpoint decodes the result of the entry that stores a checkpoint.
func ParseCheckpoint(stored []byte) (*record.Checkpoint, error) {
	p := new(record.Checkpoint)
	if err := json.Unmarshal(stored, p); err != nil || p.Name == "" {
		return nil, ErrCheckpoint
	}

	var previous uint64
	for _, part := range p.Open {
		if part.Number() <= previous || part.Number() > p.Last {
			return nil, ErrCheckpoint
		}
		previous = part.Number()
	}
	return p, nil
}

// encodeCheckpoint returns the JSON of a checkpoint. An open part omits a last element of 0.
func encodeCheckpoint(p *record.Checkpoint) []byte {
	name, _ := json.Marshal(p.Name) // A string can always be encoded.
	b := append(make([]byte, 0, 96+len(name)+32*len(p.Open)), `{"name":`...)
	b = append(b, name...)
	b = strconv.AppendUint(append(b, `,"last":`...), p.Last, 10)
	b = strconv.AppendUint(append(b, `,"sum":`...), p.Sum, 10)

	b = append(b, `,"open":[`...)
	for i, part := range p.Open {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendUint(append(b, '['), part[0], 10)
		b = strconv.AppendUint(append(b, ','), part[1], 10)
		if part[2] != 0 {
			b = strconv.AppendUint(append(b, ','), part[2], 10)
		}
		b = append(b, ']')
	}

	b = strconv.AppendUint(append(b, `],"repeated":`...), p.Repeated, 10)
	if p.Ended {
		b = append(b, `,"ended":true`...)
	}
	return append(b, '}')
}
