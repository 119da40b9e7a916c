package httphook

import (
	"bytes"
	"cmp"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// This file deals with the Content-Encoding of a handler's response.

// maxInflated limits the size to which a compressed body is inflated.
const maxInflated = 16 << 20

// inflateBody decompresses a body according to its Content-Encoding.
func inflateBody(body []byte, encoding string) ([]byte, error) {
	if !isEncoded(encoding) || len(body) == 0 {
		return body, nil
	}

	var plain io.Reader
	var err error
	switch codingName(encoding) {
	case "gzip":
		plain, err = gzip.NewReader(bytes.NewReader(body))
	case "deflate":
		if plain, err = zlib.NewReader(bytes.NewReader(body)); err != nil { // Many servers omit the header of zlib.
			plain = flate.NewReader(bytes.NewReader(body))
			err = nil
		}
	default:
		err = errors.ErrUnsupported
	}

	if err == nil {
		body, err = io.ReadAll(io.LimitReader(plain, maxInflated+1))
	}
	if err == nil && len(body) > maxInflated {
		err = fmt.Errorf("it exceeds %d MiB", maxInflated>>20)
	}
	if err != nil {
		return nil, fmt.Errorf("decode its body as %.32q: %w", encoding, err)
	}
	return body, nil
}

// bodyFor returns a stored body in an encoding that the sender of r accepts, and adjusts the stored header. ok is false
// if there is no such encoding.
func bodyFor(r *http.Request, header http.Header, stored []byte) (body []byte, ok bool) {
	encoding := strings.Join(header.Values("Content-Encoding"), ",")
	accepted := r.Header.Values("Accept-Encoding")
	if acceptsEncoding(accepted, encoding) {
		return stored, true
	}

	// By RFC 9110, a request without Accept-Encoding accepts any encoding. But its sender seldom decodes one, so the
	// plain body is preferred.
	plain, err := inflateBody(stored, encoding)
	if err != nil {
		return stored, len(accepted) == 0
	}

	header.Del("Content-Encoding")
	return plain, true
}

// acceptsEncoding reports whether the values of a header such as Accept-Encoding permit each coding in a list.
func acceptsEncoding(accepted []string, encoding string) bool {
	permits := map[string]bool{}
	for item := range strings.SplitSeq(strings.ToLower(strings.Join(accepted, ",")), ",") {
		name, parameter, _ := strings.Cut(item, ";")
		weight := strings.TrimPrefix(strings.TrimSpace(parameter), "q=")
		permits[codingName(name)] = strings.Trim(cmp.Or(weight, "1"), "0.") != ""
	}

	for coding := range strings.SplitSeq(encoding, ",") {
		name := codingName(coding)
		isPermitted, isListed := permits[name]
		if !isListed {
			isPermitted = permits["*"]
		}
		if isEncoded(name) && !isPermitted {
			return false
		}
	}
	return true
}

// codingName returns the usual spelling of a content coding.
func codingName(coding string) string {
	name := strings.ToLower(strings.TrimSpace(coding))
	if name == "x-gzip" {
		return "gzip"
	}
	return name
}

// withoutCompression returns a copy of r that asks the handler for a plain response.
func withoutCompression(r *http.Request) *http.Request {
	if r.Header.Get("Accept-Encoding") == "" {
		return r
	}

	r = r.WithContext(r.Context())
	r.Header = r.Header.Clone()
	r.Header.Set("Accept-Encoding", "identity")
	return r
}
