package grpc

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"iter"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// This file finds out whether two calls with one key have the same request. Fingerprints are stored, so their formulas
// must never change.
//
// The bytes cannot simply be compared, because one request has many encodings. The exact fingerprint ignores just those
// details of the encoding that have no meaning in the schema. But calls are repeated across upgrades, so a request may
// have a field that this release lacks. If such a field has one of those details, its meaning is in doubt. The call is
// then recorded with the loose fingerprint, which ignores all such details, so that any release can compute it.

// detail is a set of the properties of an encoded field whose meaning depends on the schema.
type detail uint8

const (
	// pairOrder is the order of elements that have only the fields 1 and 2. It counts in a list, but not in a map.
	pairOrder detail = 1 << iota
	// fieldOrder is the order of the fields in a value. It counts only in a value that is no message, such as a text.
	fieldOrder
	// zeroValue is the presence of a zero or an empty value. It counts in an optional field, but some clients also
	// encode it in a plain one.
	zeroValue

	allDetails = pairOrder | fieldOrder | zeroValue
)

// fingerprintsOf returns the fingerprint with which this release records a request, followed by those that another
// release may have recorded. Each takes a time that is linear in the size of the request.
func fingerprintsOf(method string, request any) (iter.Seq[string], error) {
	m := messageOf(request)
	if m == nil {
		return nil, fmt.Errorf("a %T is not a message of Protocol Buffers", request)
	}
	wire, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return nil, err
	}

	return func(yield func(string) bool) {
		var h hasher
		exact := func() string {
			schema := m.ProtoReflect().Descriptor()
			return h.fingerprint("exact"+method, wire, field{schema: schema, ignored: fieldOrder})
		}
		loose := func() string {
			return h.fingerprint("loose"+method, wire, field{ignored: allDetails, ignoredInside: allDetails})
		}

		if own := exact(); len(h.doubts) == 0 {
			_ = yield(own) && yield(loose())
			return
		}

		// A release that has all the fields has recorded the exact fingerprint, so try each answer to the doubts.
		guesses := min(1<<len(h.doubts), maxGuessedBytes/len(wire))
		more := yield(loose())
		for h.guess = 0; more && h.guess < guesses; h.guess++ {
			more = yield(exact())
		}
	}, nil
}

// messageOf returns v as a message, or nil. It accepts the same types as gRPC's codec.
func messageOf(v any) proto.Message {
	switch m := v.(type) {
	case protoadapt.MessageV2:
		return m
	case protoadapt.MessageV1:
		return protoadapt.MessageV2Of(m)
	}
	return nil
}

// field is what the schema says about a field of a request, or about the request itself.
type field struct {
	// path is a hash of the field numbers that lead here, and depth counts them.
	path  uint64
	depth int
	// isUnknown says that the schema lacks this field, or one around it.
	isUnknown bool
	// schema is nil unless the value is known to be a message.
	schema protoreflect.MessageDescriptor
	// ignored has the details that do not count here. ignoredInside applies to all fields in a value without a schema.
	ignored, ignoredInside detail
}

// child returns the field with this number in the value of f.
func (f field) child(number protowire.Number) field {
	c := field{path: f.path*1_000_003 + uint64(number), depth: f.depth + 1, isUnknown: f.isUnknown}
	if f.schema == nil {
		c.ignored = f.ignoredInside
		c.ignoredInside = f.ignoredInside
		return c
	}

	declared := f.schema.Fields().ByNumber(number)
	if declared == nil {
		c.isUnknown = true
		return c
	}

	c.schema = declared.Message()
	switch {
	case f.schema.FullName() == "google.protobuf.Any": // It contains an encoded message, which may have maps.
		c.ignored = fieldOrder
		c.ignoredInside = fieldOrder | pairOrder
	case declared.IsMap():
		c.ignored = fieldOrder | pairOrder
	case c.schema != nil:
		c.ignored = fieldOrder
	}
	if f.schema.IsMapEntry() { // Go encodes a zero there, and other languages do not.
		c.ignored |= zeroValue
	}
	return c
}

// doubt is a detail of an unknown field.
type doubt struct {
	path   uint64
	detail detail
}

const (
	// maxDoubts limits the doubts that are guessed one by one. Further ones share a guess for each detail.
	maxDoubts = 6
	// maxGuessedBytes limits what is hashed for all guesses together, because a reused key leads to each of them.
	maxGuessedBytes = 16 << 20
	// maxNesting is the depth at which a message is treated as plain bytes.
	maxNesting = 100
)

// hasher computes the fingerprints of one request.
type hasher struct {
	// doubts lists those that have come up so far.
	doubts []doubt
	// guess has a bit for each doubt, which is set if its detail counts.
	guess int
}

// counts reports whether a detail of a field belongs in the hash.
func (h *hasher) counts(f field, d detail) bool {
	if !f.isUnknown {
		return f.ignored&d == 0
	}

	which := doubt{f.path, d}
	if len(h.doubts) >= maxDoubts && !slices.Contains(h.doubts, which) {
		which.path = 0
	}
	if !slices.Contains(h.doubts, which) {
		h.doubts = append(h.doubts, which)
	}
	return h.guess&(1<<slices.Index(h.doubts, which)) != 0
}

func (h *hasher) fingerprint(prefix string, wire []byte, request field) string {
	sum, _ := h.hashFields(wire, request)
	return hex.EncodeToString(hashBytes(sum.appendTo([]byte(prefix))).appendTo(nil))
}

// hashFields hashes a value as a message if it parses as one, because a release that lacks f cannot do better. isPair
// says that the value could be an entry of a map.
func (h *hasher) hashFields(b []byte, f field) (sum digest, isPair bool) {
	if f.depth == maxNesting || !isMessage(b) {
		return hashBytes(b), false
	}

	var previous protowire.Number
	var descents uint64 // It counts the fields with a lower number than their predecessor, and so reveals their order.
	seen := map[protowire.Number]uint64{}
	isPair = true

	for len(b) > 0 {
		number, kind, tagSize := protowire.ConsumeTag(b)
		end := tagSize + protowire.ConsumeFieldValue(number, kind, b[tagSize:])
		child := f.child(number)
		value, mayBeEntry := h.hashValue(b[tagSize:end], kind, child)
		b = b[end:]

		if number < previous && h.counts(f, fieldOrder) {
			descents++
		}
		previous = number

		position := seen[number]
		seen[number]++
		if position > 0 && mayBeEntry && !h.counts(child, pairOrder) {
			position = 0
		}

		if value != (digest{}) || h.counts(child, zeroValue) {
			sum.add(digest{protowire.EncodeTag(number, kind), descents<<32 | position}, value)
			isPair = isPair && number <= 2
		}
	}
	return sum, isPair
}

// hashValue hashes the bytes after a tag. The digest of a zero or an empty value is zero.
func (h *hasher) hashValue(b []byte, kind protowire.Type, f field) (_ digest, isPair bool) {
	if kind == protowire.BytesType {
		content, _ := protowire.ConsumeBytes(b)
		return h.hashFields(content, f)
	}
	if len(bytes.TrimLeft(b, "\x00")) == 0 {
		return digest{}, false
	}
	return hashBytes(b), false
}

// isMessage reports whether b is a sequence of fields. It does not look into their values.
func isMessage(b []byte) bool {
	for len(b) > 0 {
		_, _, size := protowire.ConsumeField(b)
		if size < 0 {
			return false
		}
		b = b[size:]
	}
	return true
}

// digest is the first 128 bits of a SHA-256, or a sum of such hashes.
type digest struct{ high, low uint64 }

func hashBytes(b []byte) digest {
	sum := sha256.Sum256(b)
	return digest{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
}

// add adds the hash of a value and its place. The order of the calls does not matter.
func (d *digest) add(place, value digest) {
	var buffer [32]byte
	term := hashBytes(value.appendTo(place.appendTo(buffer[:0])))
	d.high += term.high
	d.low += term.low
}

func (d digest) appendTo(b []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, d.high), d.low)
}
