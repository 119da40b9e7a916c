package ledger

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

// CheckpointName is the name of the entry that stores a [Checkpoint]. Like the mark of an undo, that entry has the form
// of a completed effect.
const CheckpointName = "(each)"

// Checkpoint is the progress of one call of profiler.Each. A part is done if its number is at most Last, and Open does
// not list it.
type Checkpoint struct {
	Name string `json:"name"`
	// Last is the highest number of a part that has begun. The numbers begin with 1.
	Last uint64 `json:"last"`
	// Sum is the sum of the digests of the parts that are done, modulo 2⁶⁴.
	Sum uint64 `json:"sum"`
	// Open lists the other parts up to Last, in the order of their numbers. It includes the rejected ones.
	Open []OpenPart `json:"open"`
	// Repeated counts the done parts that have needed several tries.
	Repeated uint64 `json:"repeated"`
	// Ended says that the input has no item after Last.
	Ended bool `json:"ended,omitempty"`
}

// OpenPart has the number and the digest of a part that is not done, and the digest that it had when its item was
// released for a correction. It is an array to keep its JSON short, which omits a last element of 0.
type OpenPart [3]uint64

// AnyItem is the digest of a part whose item may still change. No item has that digest.
const AnyItem = 0

// Number returns the position of the part's item in the input.
func (o OpenPart) Number() uint64 { return o[0] }

// Digest returns the digest of the part's item, or AnyItem.
func (o OpenPart) Digest() uint64 { return o[1] }

// LastDigest returns the digest of the item with which the part has last begun, or AnyItem if that is unknown.
func (o OpenPart) LastDigest() uint64 { return cmp.Or(o[1], o[2]) }

// MayChange reports whether the part may begin with another item.
func (o OpenPart) MayChange() bool { return o[1] == AnyItem || o[2] != 0 }

// CheckpointID returns the id of the entry that stores the checkpoint with this name.
func CheckpointID(name string) string { return Key("", "", "", CheckpointName, name) }

// IsCheckpoint reports whether e is no real effect, but stores a Checkpoint.
func (e Effect) IsCheckpoint() bool { return e.Name == CheckpointName && len(e.ID) == markIDSize }

// MayHaveCheckpoint is a quick test that is true for all bytes that contain a journal with a checkpoint.
func MayHaveCheckpoint(stored []byte) bool { return bytes.Contains(stored, []byte(CheckpointName)) }

var errCheckpoint = errors.New("the checkpoint of the parts is damaged")

// ParseCheckpoint decodes the result of the entry that stores a checkpoint.
func ParseCheckpoint(stored []byte) (*Checkpoint, error) {
	p := new(Checkpoint)
	if err := json.Unmarshal(stored, p); err != nil || p.Name == "" {
		return nil, errCheckpoint
	}

	var previous uint64
	for _, part := range p.Open {
		if part.Number() <= previous || part.Number() > p.Last {
			return nil, errCheckpoint
		}
		previous = part.Number()
	}
	return p, nil
}

// encode returns the checkpoint's JSON.
func (p *Checkpoint) encode() []byte {
	open := make([][]uint64, len(p.Open))
	for i := range p.Open {
		open[i] = p.Open[i][:]
		if open[i][2] == 0 {
			open[i] = open[i][:2]
		}
	}

	// A text and numbers can always be encoded.
	b, _ := json.Marshal(struct {
		Name     string     `json:"name"`
		Last     uint64     `json:"last"`
		Sum      uint64     `json:"sum"`
		Open     [][]uint64 `json:"open"`
		Repeated uint64     `json:"repeated"`
		Ended    bool       `json:"ended,omitempty"`
	}{p.Name, p.Last, p.Sum, open, p.Repeated, p.Ended})
	return b
}

// Find returns the position of a part in Open.
func (p *Checkpoint) Find(number uint64) (at int, isOpen bool) {
	return slices.BinarySearchFunc(p.Open, number, func(o OpenPart, n uint64) int { return cmp.Compare(o.Number(), n) })
}

// isDone reports whether the part with this number has completed.
func (p *Checkpoint) isDone(number uint64) bool {
	_, isOpen := p.Find(number)
	return number <= p.Last && !isOpen
}

// open sets the digest of a part that is not done. Parallel parts begin in any order, so it also lists the parts before
// that one.
func (p *Checkpoint) open(number, digest uint64) {
	for p.Last < number {
		p.Last++
		p.Open = append(p.Open, OpenPart{p.Last, AnyItem})
		p.Ended = false
	}

	at, _ := p.Find(number)
	p.Open[at] = OpenPart{number, digest}
}

// complete marks an open part as done.
func (p *Checkpoint) complete(number uint64) {
	at, _ := p.Find(number)
	p.Sum += p.Open[at].Digest()
	p.Open = slices.Delete(p.Open, at, at+1)
}

// HasCheckpoint reports whether a part of profiler.Each has begun for the message.
func (r *Record) HasCheckpoint() bool { return slices.ContainsFunc(r.Effects, Effect.IsCheckpoint) }

// Checkpoints returns the progress of each call of profiler.Each.
func (r *Record) Checkpoints() (all []*Checkpoint) {
	for _, e := range r.Effects {
		if !e.IsCheckpoint() {
			continue
		}
		if p, err := ParseCheckpoint(e.Result); err == nil {
			all = append(all, p)
		}
	}
	return all
}

// CountParts adds up the parts of the given checkpoints of the message. It returns nil if none is given.
func (r *Record) CountParts(checkpoints ...*Checkpoint) *delivery.PartCounts {
	if len(checkpoints) == 0 {
		return nil
	}

	counts := new(delivery.PartCounts)
	for _, p := range checkpoints {
		var rejected uint64
		for _, e := range r.Effects {
			if e.Name == p.Name && e.State == EffectPermanent && !e.Nested {
				rejected++
			}
		}

		listed := uint64(len(p.Open))
		counts.Done += p.Last - listed
		counts.Open += listed - min(rejected, listed)
		counts.Rejected += rejected
		counts.Repeated += p.Repeated
	}
	return counts
}

// UnfinishedEach returns the name of a call of profiler.Each that has open, rejected or unread parts, or "".
func (r *Record) UnfinishedEach() string {
	for _, p := range r.Checkpoints() {
		if len(p.Open) > 0 || !p.Ended {
			return p.Name
		}
	}
	return ""
}

// KeepsCheckpoint reports whether the message has a checkpoint that only its success or an operator may release.
func (r *Record) KeepsCheckpoint() bool { return r.HasCheckpoint() && r.mayWaitForRetry() }
