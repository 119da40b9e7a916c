package httphook

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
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
	codeCanceled           rpcCode = 1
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

	frames := decompress(bytes.NewReader(r.body), r.encoding)
	if r.protocol == grpcWebText {
		frames = &chunkReader{text: frames}
	}

	last, messages, err := r.lastFrame(frames)
	switch {
	case errors.Is(err, errUnreadable):
		return codeOK, false
	case err != nil, !last.isEnd:
		return parseCode(r.trailer("Grpc-Status")), true
	case !last.isReadable && messages > 0:
		return codeOK, false
	}
	return last.code, last.isReadable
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

// frameStatus is what a frame says about the status of its call.
type frameStatus struct {
	// isEnd says that the frame has a status, and no message. The other fields are set only then.
	isEnd      bool
	isReadable bool
	code       rpcCode
}

// lastFrame describes the last frame of a body, and returns the number of frames before it. It keeps no message in
// memory. It returns an error if the body ends within a frame.
func (r rpcResponse) lastFrame(body io.Reader) (last frameStatus, before int, _ error) {
	var prefix [framePrefix]byte
	content := &io.LimitedReader{R: body}
	for count := 0; ; count++ {
		if _, err := io.ReadFull(body, prefix[:]); errors.Is(err, io.EOF) {
			return last, before, nil
		} else if err != nil {
			return frameStatus{}, 0, err
		}

		content.N = int64(binary.BigEndian.Uint32(prefix[1:]))
		last = r.statusOfFrame(prefix[0], content)
		before = count

		if _, err := io.Copy(io.Discard, content); err != nil {
			return frameStatus{}, 0, err
		}
		if content.N > 0 {
			return frameStatus{}, 0, io.ErrUnexpectedEOF
		}
	}
}

// statusOfFrame reads as much of a frame's content as its status needs.
func (r rpcResponse) statusOfFrame(flags byte, content io.Reader) frameStatus {
	endFlag := byte(flagWebTrailer)
	readCode := codeOfWebTrailer
	if r.protocol == connectProtocol {
		endFlag = flagConnectEnd
		readCode = codeOfConnectEnd
	}
	if flags&endFlag == 0 {
		return frameStatus{}
	}

	if flags&flagCompressed != 0 {
		used, _ := r.protocol.encodingHeaders()
		content = decompress(content, r.header.Get(used))
	}

	code, err := readCode(content)
	return frameStatus{isEnd: true, isReadable: !errors.Is(err, errUnreadable), code: code}
}

// codeOfWebTrailer returns the code in the last frame of gRPC-Web, which has lines like the header of HTTP/1. With an
// error it returns codeUnknown.
func codeOfWebTrailer(content io.Reader) (rpcCode, error) {
	lines := bufio.NewReaderSize(content, 256) // A longer line comes in pieces.
	beginsLine := true
	for {
		piece, continues, err := lines.ReadLine()
		if err != nil {
			return codeUnknown, err
		}

		name, value, _ := bytes.Cut(piece, []byte(":"))
		if beginsLine && bytes.EqualFold(name, []byte("Grpc-Status")) {
			return parseCode(string(value)), nil
		}
		beginsLine = !continues
	}
}
