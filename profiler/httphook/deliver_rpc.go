package httphook

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// This file applies the rules of the interceptor grpc.Deliver to a call in gRPC, in gRPC-Web, or in a stream of
// Connect. It stores the call's status with the response, and restores it for a repetition.

// storedPrefix turns the name of a trailer into the name under which the head of a reply stores it.
const storedPrefix = "Idempotent-"

// errorTrailers describe the error of a call in gRPC, in addition to Grpc-Status.
var errorTrailers = []string{"Grpc-Message", "Grpc-Status-Details-Bin"}

// warnOfCompression logs the first call whose status cannot be read.
var warnOfCompression sync.Once

// rpcResponseOf returns the response in rec if its HTTP status does not say whether the call has succeeded.
func rpcResponseOf(rec *recorder) (_ rpcResponse, ok bool) {
	if !rec.held || rec.status != http.StatusOK {
		return rpcResponse{}, false
	}

	p := protocolOf(rec.header.Get("Content-Type"))
	if p == "" {
		return rpcResponse{}, false
	}

	return rpcResponse{protocol: p, header: rec.Header(), body: rec.body, encoding: rec.bodyEncoding()}, true
}

// bodyEncoding returns the Content-Encoding of the body that is held.
func (rec *recorder) bodyEncoding() string {
	if len(rec.encoding) > 0 { // Outer middleware that has set an encoding applies it only later.
		return ""
	}
	return rec.header.Get("Content-Encoding")
}

// announceTrailers copies the trailers of a call in gRPC into the header with which its response begins. HTTP/1.1 has
// trailers only after a body in chunks. The handler relies on Flush to get chunks, but its response is held back.
func (r rpcResponse) announceTrailers(first http.Header) {
	for name, values := range r.header {
		if r.protocol == grpcProtocol && strings.HasPrefix(name, http.TrailerPrefix) {
			first[name] = values
		}
	}
}

// conclude translates the call's status into the error for Deliver. If that ends the call, conclude also puts the
// status and the reply into exchange.Reply. hasBegun says whether this or an earlier try has begun an effect.
func (r rpcResponse) conclude(reply delivery.Reply, exchange *delivery.Exchange, hasBegun bool) error {
	code, isReadable := r.code()
	if !isReadable {
		warnOfCompression.Do(func() {
			slog.Warn("httphook: the status of a call is compressed with another algorithm than gzip, so a failed "+
				"call may count as done, and an empty stream as failed; let the handler compress only with gzip",
				"protocol", string(r.protocol))
		})
	}

	if code == codeOK {
		exchange.Reply = r.withStatus(reply, code)
		return nil
	}

	err := code.asError()
	if hasBegun && code.isRejection() {
		exchange.Reply = r.withStatus(reply, code)
		return profiler.Permanent(err)
	}
	return err
}

func (c rpcCode) asError() error { return fmt.Errorf("gRPC status %d %s", c, c.name()) }

// withStatus adds the call's status to the head of its reply. The other protocols have the text of an error in the
// body or the header, but that of gRPC is in trailers, which the reply lacks.
func (r rpcResponse) withStatus(reply delivery.Reply, code rpcCode) delivery.Reply {
	var lines bytes.Buffer
	fmt.Fprintf(&lines, "%s: %d\r\n", delivery.RPCStatusHeader, code)

	for _, name := range errorTrailers {
		if value := r.trailer(name); value != "" && r.protocol == grpcProtocol {
			_ = http.Header{storedPrefix + name: {value}}.Write(&lines) // A Buffer does not fail.
		}
	}

	_, headers, _ := delivery.SplitHead(reply.Head)
	lines.Write(bytes.TrimSuffix(headers, []byte("\r\n")))
	reply.Head = delivery.Head(http.StatusOK, lines.Bytes())

	if len(reply.Head) > delivery.MaxHead {
		return delivery.Reply{Head: delivery.StatusOnly(reply.Head), Cut: true}
	}
	return reply
}

// requestedProtocol returns the protocol in which the sender of r expects its response.
func requestedProtocol(r *http.Request) protocol {
	if protocolOf(r.Header.Get("Accept")) == grpcWebText {
		return grpcWebText
	}
	return protocolOf(r.Header.Get("Content-Type"))
}

// canReadFrames reports whether the sender of r can read the body of a stored call with this header. It may have
// changed its protocol, or the algorithms that it accepts.
func canReadFrames(r *http.Request, stored http.Header) bool {
	p := protocolOf(stored.Get("Content-Type"))
	if p != requestedProtocol(r) {
		return false
	}

	used, accepted := p.encodingHeaders()
	encoding := stored.Get(used)
	return encoding == "" || encoding == r.Header.Get(used) || acceptsEncoding(r.Header.Values(accepted), encoding)
}

// restoreStatus turns the header of a stored call into that of its replay. Only gRPC needs trailers, because the other
// protocols have their status in the stored body or header.
func restoreStatus(header http.Header) {
	isGRPC := protocolOf(header.Get("Content-Type")) == grpcProtocol
	for _, name := range append([]string{"Grpc-Status"}, errorTrailers...) {
		values := header[storedPrefix+name]
		delete(header, storedPrefix+name)

		if isGRPC && len(values) > 0 {
			delete(header, name)
			header[http.TrailerPrefix+name] = values
		}
	}
}

// answerWithoutBody turns the header of a stored call into that of an error, and returns the error's body. A call that
// is done gets an error too, because its client would take a missing reply for an empty stream.
func answerWithoutBody(r *http.Request, header http.Header) io.Reader {
	code := parseCode(header.Get(delivery.RPCStatusHeader))
	text := "the call with this key has failed for good"
	if code == codeOK {
		code = codeAlreadyExists
		text = "the call has succeeded before, but its reply is not stored"
	}

	// The codec does not matter without a message, but clients check that it is their own.
	p := cmp.Or(requestedProtocol(r), grpcProtocol)
	mediaType := string(p)
	if _, codec, ok := strings.Cut(r.Header.Get("Content-Type"), "+"); ok {
		mediaType += "+" + codec
	}
	clear(header)
	header.Set("Content-Type", mediaType)

	if p == connectProtocol {
		end, _ := json.Marshal(connectEnd{&connectError{code.name(), text}}) // Two strings can always be encoded.
		frame := binary.BigEndian.AppendUint32([]byte{flagConnectEnd}, uint32(len(end)))
		return bytes.NewReader(append(frame, end...))
	}

	prefix := ""
	if p == grpcProtocol {
		prefix = http.TrailerPrefix
	}
	header.Set(prefix+"Grpc-Status", code.number())
	header.Set(prefix+"Grpc-Message", text)
	return http.NoBody
}
