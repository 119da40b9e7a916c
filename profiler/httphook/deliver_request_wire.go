package httphook

import (
	"encoding/binary"
	"math"
)

// This file splits a message of Protocol Buffers into its fields. It cannot use package protowire, because a program
// whose go.sum lacks that module would no longer build after an upgrade.
//
// Do not extend this file with further heuristics for recognising a repeated request. The comment at the top of
// deliver_request_orderless.go says why.

// wireType is the lowest three bits of a tag, which say how the value after the tag is encoded.
type wireType uint8

const (
	wireVarint wireType = iota
	wireFixed64
	wireBytes
	wireGroupStart
	wireGroupEnd
	wireFixed32
)

// wireField describes an encoded field. The start and the end of a group each count as a field without a value.
type wireField struct {
	number int32
	kind   wireType
	// size includes the tag.
	size int
	// content is the value without its length, or nil if the field has another type than wireBytes.
	content []byte
}

// firstField returns the field with which b begins, or the zero value if there is none.
func firstField(b []byte) wireField {
	tag, tagSize := binary.Uvarint(b)
	number := tag >> 3
	if number == 0 || number > math.MaxInt32 { // A malformed tag gives 0 too.
		return wireField{}
	}

	kind := wireType(tag & 7)
	size, content, ok := firstValue(b[tagSize:], kind)
	if !ok {
		return wireField{}
	}
	return wireField{number: int32(number), kind: kind, size: tagSize + size, content: content}
}

// firstValue returns the size and the content of the value with which b begins. ok is false if that is malformed.
func firstValue(b []byte, kind wireType) (size int, content []byte, ok bool) {
	switch kind {
	case wireVarint:
		_, size = binary.Uvarint(b)
		return size, nil, size > 0
	case wireFixed32:
		return 4, nil, len(b) >= 4
	case wireFixed64:
		return 8, nil, len(b) >= 8
	case wireGroupStart, wireGroupEnd:
		return 0, nil, true
	case wireBytes:
		length, start := binary.Uvarint(b)
		if start > 0 && length <= uint64(len(b)-start) {
			size = start + int(length)
			return size, b[start:size], true
		}
	}
	return 0, nil, false
}

// isMessage reports whether b consists of whole fields.
func isMessage(b []byte) bool {
	for len(b) > 0 {
		size := firstField(b).size
		if size == 0 {
			return false
		}
		b = b[size:]
	}
	return true
}
