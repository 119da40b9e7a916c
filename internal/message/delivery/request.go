package delivery

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"strconv"
)

// This file has what the middleware for HTTP and gRPC share. Ids and heads are stored, so neither may ever change.

// MaxKey is the greatest length of a request's idempotency key, in bytes.
const MaxKey = 255

// IsKey reports whether a text is a valid idempotency key. The draft on the header Idempotency-Key puts a key in
// quotes, so two quotes are an empty key. The quotes of any other key stay, because they are a part of stored ids.
func IsKey(key string) bool { return key != "" && key != `""` && len(key) <= MaxKey }

// RequestID returns the id of a request's message, KEY@HASH. The key stays readable, so that an operator can search for
// it. The caller is hashed, because it may be a secret.
func RequestID(caller, key string) string {
	sum := sha256.Sum256([]byte(caller))
	return fmt.Sprintf("%s@%x", EscapeKey(key), sum[:16])
}

// Head returns the head of a stored reply. It has a line with the status, the given lines of headers in the format of
// HTTP/1.1, and an empty line. The archive keeps only the status.
//
//	201\r\n
//	Location: /orders/17\r\n
//	\r\n
func Head(status int, headers []byte) []byte {
	return fmt.Appendf(nil, "%d\r\n%s\r\n", status, headers)
}

// SplitHead returns the status in a result of [Head], and the lines after it. ok is false if there is no status.
func SplitHead(head []byte) (status int, headers []byte, ok bool) {
	line, headers, _ := bytes.Cut(head, []byte("\r\n"))
	status, err := strconv.Atoi(string(line))
	return status, headers, err == nil
}
