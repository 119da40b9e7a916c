package inspect

import (
	"bytes"
	"cmp"
	"compress/flate"
	"encoding/json"
)

// compressedList stores a long list compressed, in about a tenth of the size of its JSON. The list can thus be received
// at full speed even if the output is read slowly, and a table can be measured before it is printed. The zero value is
// an empty list.
type compressedList[T any] struct {
	count  int
	packed bytes.Buffer
	packer *flate.Writer
	err    error // the first error of add or all
}

// add appends an item. It must not be called once the method all has been called.
func (s *compressedList[T]) add(item T) {
	if s.packer == nil {
		s.packer, _ = flate.NewWriter(&s.packed, flate.BestSpeed) // it fails only for an invalid level
	}
	s.count++
	s.err = cmp.Or(s.err, json.NewEncoder(s.packer).Encode(item))
}

// all yields the items. It can be called several times.
func (s *compressedList[T]) all(yield func(T) bool) {
	if s.packer == nil {
		return
	}
	s.err = cmp.Or(s.err, s.packer.Close())

	in := json.NewDecoder(flate.NewReader(bytes.NewReader(s.packed.Bytes())))
	for range s.count {
		var item T
		s.err = cmp.Or(s.err, in.Decode(&item))
		if s.err != nil || !yield(item) {
			return
		}
	}
}
