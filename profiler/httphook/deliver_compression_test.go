package httphook

import (
	"net/http"
	"testing"
)

func TestStoredBodyFollowsAcceptEncoding(t *testing.T) {
	const absent, gone = "absent", ""
	for _, c := range []struct{ encoding, stored, accepted, want string }{
		{"br", "packed", "*", "packed"},
		{"br", "packed", "gzip, BR ; Q=0.5", "packed"},
		{"br", "packed", absent, "packed"},
		{"br", "packed", "", gone},
		{"br", "packed", "*, br;q=0", gone},
		{"br", "packed", "gzip, *;q=0.0", gone},
		{"gzip, br", "packed", "br, x-gzip", "packed"},
		{"gzip, br", "packed", "br", gone},
		{"gzip", gzipped("cheese"), absent, "cheese"},
		{"deflate", deflated("cheese"), "gzip", "cheese"},
	} {
		r := &http.Request{Header: http.Header{}}
		if c.accepted != absent {
			r.Header.Set("Accept-Encoding", c.accepted)
		}

		body, ok := bodyFor(r, http.Header{"Content-Encoding": {c.encoding}}, []byte(c.stored))
		if ok != (c.want != gone) || (ok && string(body) != c.want) {
			t.Errorf("%q for %q gives %q, %v, want %q", c.encoding, c.accepted, body, ok, c.want)
		}
	}
}
