package delivery

import (
	"bytes"
	"slices"
)

// RPCStatusHeader is the name under which the head of a stored HTTP response has the status of a gRPC call. It is the
// first header there.
//
//	200\r\n
//	Idempotent-Grpc-Status: 0\r\n
//	Content-Type: application/grpc\r\n
//	\r\n
const RPCStatusHeader = "Idempotent-Grpc-Status"

// StatusOnly returns a result of [Head] without its headers, except for [RPCStatusHeader]. It returns nil if the head
// has no status.
func StatusOnly(head []byte) []byte {
	newline := []byte("\r\n")
	status, headers, ok := bytes.Cut(head, newline)
	if !ok {
		return nil
	}

	if first, _, _ := bytes.Cut(headers, newline); bytes.HasPrefix(first, []byte(RPCStatusHeader+":")) {
		return slices.Concat(status, newline, first, newline, newline)
	}
	return slices.Concat(status, newline, newline)
}
