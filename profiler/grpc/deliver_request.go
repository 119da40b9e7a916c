package grpc

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// This file finds out whether two calls with one key have the same request. Its results are stored, so its formulas
// must never change.
//
// The bytes cannot simply be compared. A map has no fixed order, and a field moves when a new release of the program
// learns its number. An upgrade is just when calls are repeated, so the fingerprint uses no schema. But without a
// schema, a list of pairs looks like a map, and a text can look like a message. The fingerprint misses a new order
// within those. So a second hash uses the schema, and is compared before a stored answer is sent, provided that both
// programs have understood equally much of the request.

// content identifies a request.
type content struct {
	// fingerprint is the hash of the method and of hashWire. The ledger compares it.
	fingerprint string
	// header is the line "Request: UNKNOWN/HASH" for the head of the reply. It has the number of bytes in unknown
	// fields, and the hash of the known fields.
	header []byte
}

// contentOf identifies a request, in a time that is linear in its size.
func contentOf(method string, request any) (content, error) {
	m := messageOf(request)
	if m == nil {
		return content{}, fmt.Errorf("a %T is not a message of Protocol Buffers", request)
	}
	wire, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return content{}, err
	}

	fingerprint := hashBytes(hashWire(wire, maxNesting).appendTo([]byte(method)))

	var hasher schemaHasher
	known := hasher.hashMessage(m.ProtoReflect())
	header := append(make([]byte, 0, 64), "Request: "...)
	header = strconv.AppendInt(header, int64(hasher.unknown), 10)
	header = known.appendHex(append(header, '/'))

	return content{fingerprint: string(fingerprint.appendHex(nil)), header: append(header, "\r\n"...)}, nil
}

// differsFrom reports whether the headers of a stored reply show that it belongs to another request.
func (c content) differsFrom(stored []byte) bool {
	upToHash := c.header[:bytes.IndexByte(c.header, '/')+1]
	return bytes.HasPrefix(stored, upToHash) && !bytes.HasPrefix(stored, c.header)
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

func (d digest) appendHex(b []byte) []byte {
	var buffer [16]byte
	return hex.AppendEncode(b, d.appendTo(buffer[:0]))
}

// maxNesting is the depth below which hashWire treats a message as plain bytes.
const maxNesting = 100

// hashWire hashes an encoded message without its schema. The order of different fields does not count. The order within
// a repeated field counts, except for the elements that could be entries of a map.
func hashWire(b []byte, depth int) (sum digest) {
	if depth == 0 || !isMessage(b) {
		return hashBytes(b)
	}

	counts := map[protowire.Number]uint64{}
	for len(b) > 0 {
		number, kind, tagSize := protowire.ConsumeTag(b)
		end := tagSize + protowire.ConsumeFieldValue(number, kind, b[tagSize:])
		value := b[tagSize:end]
		b = b[end:]

		counts[number]++
		tag := protowire.EncodeTag(number, kind)
		position := counts[number]
		if kind != protowire.BytesType {
			sum.add(digest{tag, position}, hashBytes(value))
			continue
		}

		value, _ = protowire.ConsumeBytes(value)
		if isPair(value) {
			position = 0
		}
		sum.add(digest{tag, position}, hashWire(value, depth-1))
	}
	return sum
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

// isPair reports whether b has just the fields 1 and 2, in either order, as an entry of a map does.
func isPair(b []byte) bool {
	first, _, firstSize := protowire.ConsumeField(b)
	if firstSize < 0 {
		return false
	}
	second, _, secondSize := protowire.ConsumeField(b[firstSize:])
	return firstSize+secondSize == len(b) && first+second == 3
}

// schemaHasher hashes the fields of a message that its schema has.
type schemaHasher struct {
	// unknown counts the bytes of the other fields.
	unknown int
}

func (h *schemaHasher) hashMessage(m protoreflect.Message) (sum digest) {
	// An Any contains an encoded message, whose bytes may differ between tries. The fingerprint covers it.
	if m.Descriptor().FullName() == "google.protobuf.Any" {
		return sum
	}

	h.unknown += len(m.GetUnknown())
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		sum.add(digest{low: uint64(field.Number())}, h.hashField(field, v))
		return true
	})
	return sum
}

func (h *schemaHasher) hashField(field protoreflect.FieldDescriptor, v protoreflect.Value) (sum digest) {
	switch {
	case field.IsMap():
		return h.hashMap(field, v.Map())
	case field.IsList():
		for i := range v.List().Len() {
			sum.add(digest{low: uint64(i)}, h.hashValue(field, v.List().Get(i)))
		}
		return sum
	}
	return h.hashValue(field, v)
}

func (h *schemaHasher) hashMap(field protoreflect.FieldDescriptor, entries protoreflect.Map) (sum digest) {
	entries.Range(func(key protoreflect.MapKey, v protoreflect.Value) bool {
		sum.add(h.hashValue(field.MapKey(), key.Value()), h.hashValue(field.MapValue(), v))
		return true
	})
	return sum
}

// hashValue hashes a single value of a field. A number stands for itself.
func (h *schemaHasher) hashValue(field protoreflect.FieldDescriptor, v protoreflect.Value) digest {
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return h.hashMessage(v.Message())
	case protoreflect.StringKind:
		return hashBytes([]byte(v.String()))
	case protoreflect.BytesKind:
		return hashBytes(v.Bytes())
	case protoreflect.BoolKind:
		return digest{low: protowire.EncodeBool(v.Bool())}
	case protoreflect.EnumKind:
		return digest{low: uint64(v.Enum())}
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return digest{low: math.Float64bits(v.Float())}
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.Fixed32Kind, protoreflect.Fixed64Kind:
		return digest{low: v.Uint()}
	default:
		return digest{low: uint64(v.Int())}
	}
}
