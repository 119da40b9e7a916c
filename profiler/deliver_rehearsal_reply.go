package profiler

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// This file finds the first difference between the responses of two runs of a rehearsal.

const (
	// excerptMargin is how many bytes are shown on each side of a difference.
	excerptMargin = 40
	// maxUnpacked limits how much of a compressed body is compared, in bytes.
	maxUnpacked = 4 << 20
)

// difference says what differs between two runs, with both values as a warning shows them.
type difference struct{ subject, before, after string }

// differenceOfReplies compares the headers last, because they often have a request id, which must not hide the body.
func differenceOfReplies(before, after delivery.Reply) (_ difference, differs bool) {
	oldStatus, oldHeader, _ := delivery.SplitHead(before.Head)
	status, header, _ := delivery.SplitHead(after.Head)
	if oldStatus != status {
		return difference{"the status of the response", strconv.Itoa(oldStatus), strconv.Itoa(status)}, true
	}
	if before.Cut != after.Cut {
		return difference{"the size of the response", describeSize(before), describeSize(after)}, true
	}

	// Protocol Buffers encode a map in any order, and only the schema says which fields are maps.
	oldBody := unpackBody(before.Body)
	body := unpackBody(after.Body)
	isReordered := isProtobuf(status, header) && isPermutation(oldBody, body)
	if d, differs := differenceOfBytes("the response", oldBody, body); differs && !isReordered {
		return d, true
	}
	return differenceOfBytes("a header of the response", bytes.TrimSpace(oldHeader), bytes.TrimSpace(header))
}

func describeSize(reply delivery.Reply) string {
	if reply.Cut {
		return "too large to be stored"
	}
	return strconv.Itoa(len(reply.Body)) + " bytes"
}

// isProtobuf reports whether the head of a reply is that of a body in Protocol Buffers.
func isProtobuf(status int, header []byte) bool {
	for line := range strings.Lines(string(header)) {
		if kind, ok := strings.CutPrefix(line, "Content-Type:"); ok {
			return strings.Contains(kind, "proto") || strings.Contains(kind, "grpc")
		}
	}
	return status < 100 // The interceptor for gRPC stores its own codes, which are below those of HTTP.
}

// isPermutation reports whether a and b have the same bytes in any order.
func isPermutation(a, b []byte) bool {
	return bytes.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// unpackBody decompresses a body with gzip, either as a whole or in the frames of gRPC and Connect. Any other body is
// returned as it is. The lowest bit of a frame's flags says that its content is compressed.
//
//	| flags (1) | length (4, big-endian) | content |
func unpackBody(body []byte) []byte {
	const frameHead = 5
	if len(body) == 0 || body[0] != 1 {
		return gunzip(body)
	}

	var unpacked []byte
	for rest := body; len(rest) > 0 && len(unpacked) < maxUnpacked; {
		if len(rest) < frameHead {
			return body
		}
		end := frameHead + int64(binary.BigEndian.Uint32(rest[1:]))
		if end > int64(len(rest)) {
			return body
		}

		unpacked = append(unpacked, gunzip(rest[frameHead:end])...)
		rest = rest[end:]
	}
	return unpacked
}

// gunzip returns the decompressed data, or the data itself if it is not valid gzip.
func gunzip(data []byte) []byte {
	reader, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return data
	}

	plain, err := io.ReadAll(io.LimitReader(reader, maxUnpacked))
	if err != nil {
		return data
	}
	return plain
}

// differenceOfBytes returns the surroundings of the first byte that differs.
func differenceOfBytes(subject string, before, after []byte) (_ difference, differs bool) {
	if bytes.Equal(before, after) {
		return difference{}, false
	}

	at := 0
	for at < min(len(before), len(after)) && before[at] == after[at] {
		at++
	}
	return difference{subject, excerpt(before, at), excerpt(after, at)}, true
}

// excerpt quotes the whole characters around an offset, which may be the end of the text.
func excerpt(text []byte, at int) string {
	from := max(0, at-excerptMargin)
	for from > 0 && from < at && !utf8.RuneStart(text[from]) {
		from++
	}

	to := min(len(text), at+excerptMargin)
	for to < len(text) && to > at+1 && !utf8.RuneStart(text[to]) {
		to--
	}

	quoted := strconv.Quote(string(text[from:to]))
	if from > 0 {
		quoted = "…" + quoted
	}
	if to < len(text) {
		quoted += "…"
	}
	return quoted
}
