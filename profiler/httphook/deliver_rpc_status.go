package httphook

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// This file reads the status of a call in gRPC, in gRPC-Web, or in a stream of Connect. These protocols answer with the
// HTTP status 200 even if the call has failed. Their bodies are sequences of frames:
//
//	| flags: 1 byte | length of the content: 4 bytes, big endian | content |
//
// The status of gRPC is a trailer. gRPC-Web and Connect have it in a last frame with a flag of its own. A response of
// gRPC or gRPC-Web without a body may have it in the header instead.

// protocol is the media type of a call, without a codec such as +proto. It is empty for all other media types.
type protocol string

const (
	grpcProtocol    protocol = "application/grpc"
	grpcWeb         protocol = "application/grpc-web"
	grpcWebText     protocol = "application/grpc-web-text" // This is gRPC-Web with the whole body in base64.
	connectProtocol protocol = "application/connect"       // A unary call of Connect is plain HTTP, with another type.
)

func protocolOf(mediaType string) protocol {
	if end := strings.IndexAny(mediaType, "+;, "); end >= 0 {
		mediaType = mediaType[:end]
	}

	for _, p := range [...]protocol{grpcProtocol, grpcWeb, grpcWebText, connectProtocol} {
		if strings.EqualFold(mediaType, string(p)) {
			return p
		}
	}
	return ""
}

// encodingHeaders returns the names of the headers that say how frames are compressed, and how they may be.
func (p protocol) encodingHeaders() (used, accepted string) {
	if p == connectProtocol {
		return "Connect-Content-Encoding", "Connect-Accept-Encoding"
	}
	return "Grpc-Encoding", "Grpc-Accept-Encoding"
}

const (
	framePrefix = 5

	flagCompressed = 0x01
	flagConnectEnd = 0x02
	flagWebTrailer = 0x80
)

// rpcCode is a status code of gRPC.
type rpcCode uint32

const (
	codeOK                 rpcCode = 0
	codeUnknown            rpcCode = 2
	codeInvalidArgument    rpcCode = 3
	codeNotFound           rpcCode = 5
	codeAlreadyExists      rpcCode = 6
	codePermissionDenied   rpcCode = 7
	codeFailedPrecondition rpcCode = 9
	codeOutOfRange         rpcCode = 11
)

// codeNames has the names that Connect uses for the codes, in the order of their numbers.
var codeNames = []string{
	"ok", "canceled", "unknown", "invalid_argument", "deadline_exceeded", "not_found", "already_exists",
	"permission_denied", "resource_exhausted", "failed_precondition", "aborted", "out_of_range", "unimplemented",
	"internal", "unavailable", "data_loss", "unauthenticated",
}

// parseCode returns the code in the value of Grpc-Status. A client treats a missing or malformed value as an error.
func parseCode(value string) rpcCode {
	number, err := strconv.ParseUint(strings.TrimSpace(value), 10, 32)
	if err != nil {
		return codeUnknown
	}
	return rpcCode(number)
}

func (c rpcCode) number() string { return strconv.FormatUint(uint64(c), 10) }

func (c rpcCode) name() string {
	if c >= rpcCode(len(codeNames)) {
		return codeNames[codeUnknown]
	}
	return codeNames[c]
}

// isRejection reports whether a code is a verdict on the request. The interceptor grpc.Deliver has the same list.
func (c rpcCode) isRejection() bool {
	switch c {
	case codeInvalidArgument, codeNotFound, codeAlreadyExists, codePermissionDenied, codeFailedPrecondition,
		codeOutOfRange:
		return true
	default:
		return false
	}
}

// rpcResponse is the whole response to a call.
type rpcResponse struct {
	protocol protocol
	// header is as the handler has left it, so it includes the trailers.
	header http.Header
	body   []byte
	// encoding is the Content-Encoding of body.
	encoding string
}

// code returns the status of the call. isReadable is false if the status is compressed with anything but gzip. Then a
// response with a message counts as a success, because a call with a single reply sends none if it fails.
func (r rpcResponse) code() (_ rpcCode, isReadable bool) {
	if r.protocol == grpcProtocol {
		return parseCode(r.trailer("Grpc-Status")), true
	}

	frames, ok := decompress(r.body, r.encoding)
	if !ok {
		return codeOK, false
	}
	if r.protocol == grpcWebText {
		frames = decodeChunks(frames)
	}

	endFlag := byte(flagWebTrailer)
	if r.protocol == connectProtocol {
		endFlag = flagConnectEnd
	}
	flags, content, messages := lastFrame(frames)
	if flags&endFlag == 0 {
		return parseCode(r.trailer("Grpc-Status")), true
	}

	if flags&flagCompressed != 0 {
		used, _ := r.protocol.encodingHeaders()
		content, ok = decompress(content, r.header.Get(used))
	}

	switch {
	case !ok && messages > 0:
		return codeOK, false
	case !ok:
		return codeUnknown, false
	case r.protocol == connectProtocol:
		return codeOfConnectEnd(content), true
	}
	return codeOfWebTrailer(content), true
}

// trailer returns the value of a trailer, or else that of the header with this name. A handler sets a trailer with
// http.TrailerPrefix, or like a header if it has announced the name. Package http leaves the case of the former alone.
func (r rpcResponse) trailer(name string) (value string) {
	for key, values := range r.header {
		key, isTrailer := strings.CutPrefix(key, http.TrailerPrefix)
		if len(values) == 0 || !strings.EqualFold(key, name) {
			continue
		}

		value = values[0]
		if isTrailer {
			break
		}
	}
	return value
}

// lastFrame returns the last frame of a body, and the number of frames before it. All results are zero if the body is
// empty, or ends within a frame.
func lastFrame(body []byte) (flags byte, content []byte, before int) {
	for len(body) >= framePrefix {
		length := uint64(binary.BigEndian.Uint32(body[1:]))
		rest := body[framePrefix:]
		if length == uint64(len(rest)) {
			return body[0], rest, before
		}
		if length > uint64(len(rest)) {
			break
		}

		body = rest[length:]
		before++
	}
	return 0, nil, 0
}

// codeOfWebTrailer returns the code in the last frame of gRPC-Web, which has lines like the header of HTTP/1.
func codeOfWebTrailer(content []byte) rpcCode {
	for line := range strings.Lines(string(content)) {
		if name, value, _ := strings.Cut(line, ":"); strings.EqualFold(name, "Grpc-Status") {
			return parseCode(value)
		}
	}
	return codeUnknown
}

// connectEnd is the last frame of a stream of Connect. It has no error if the call has succeeded.
type connectEnd struct {
	Error *connectError `json:"error"`
}

type connectError struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

func codeOfConnectEnd(content []byte) rpcCode {
	var end connectEnd
	if err := json.Unmarshal(content, &end); err != nil {
		return codeUnknown
	}
	if end.Error == nil {
		return codeOK
	}

	if number := slices.Index(codeNames, end.Error.Code); number > 0 {
		return rpcCode(number)
	}
	return codeUnknown
}

// decompress undoes an encoding. ok is false if that is neither gzip nor identity, or if the bytes are malformed.
func decompress(b []byte, encoding string) (_ []byte, ok bool) {
	if len(b) == 0 || encoding == "" || strings.EqualFold(encoding, "identity") {
		return b, true
	}

	reader, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		return nil, false
	}
	b, err = io.ReadAll(reader)
	return b, err == nil
}

// decodeChunks decodes base64 that may have padding in its middle, because a server of gRPC-Web encodes each chunk by
// itself. It returns nil for malformed text.
func decodeChunks(text []byte) (decoded []byte) {
	for len(text) > 0 {
		chunk, rest, _ := bytes.Cut(text, []byte("="))
		text = bytes.TrimLeft(rest, "=")

		var err error
		if decoded, err = base64.RawStdEncoding.AppendDecode(decoded, chunk); err != nil {
			return nil
		}
	}
	return decoded
}
