package httphook

import (
	"net/http"
	"net/url"
	"strings"
)

// Header is the HTTP header in which [Transport] sends the id of a message. Some ids cannot be sent in a header
// unchanged, for example an id with a line end. They are escaped as in a URL, and sent in EscapedHeader.
const (
	Header        = "Message-Id"
	EscapedHeader = "Message-Id-Escaped"
)

// ID returns the message id in a request's Header or EscapedHeader, or "" if there is none. It can serve as
// [Options.Key].
func ID(r *http.Request) string {
	if id := r.Header.Get(Header); id != "" {
		return id
	}
	id, _ := url.PathUnescape(r.Header.Get(EscapedHeader)) // an invalid header is treated like a missing one
	return id
}

// setID adds the header with the message's id to a request, unless the request already has one.
func setID(r *http.Request, id string) {
	if id == "" || ID(r) != "" {
		return
	}

	if strings.Trim(id, " \t") != id || strings.ContainsFunc(id, isControl) {
		r.Header.Set(EscapedHeader, url.PathEscape(id))
	} else {
		r.Header.Set(Header, id)
	}
}

// isControl reports whether c is a control character that a header must not contain.
func isControl(c rune) bool { return (c < ' ' && c != '\t') || c == 0x7f }
