package adminserver

import (
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// tokenHash stores the SHA-256 hash of a token. The hash is nil if no token is set.
type tokenHash struct {
	sum atomic.Pointer[[sha256.Size]byte]
}

func (s *tokenHash) set(token string) {
	if token == "" {
		s.sum.Store(nil)
		return
	}
	s.sum.Store(new(sha256.Sum256([]byte(token))))
}

func (s *tokenHash) isSet() bool { return s.sum.Load() != nil }

// isIn reports whether the request contains the token. It compares hashes, so that the duration of the comparison does
// not reveal the length of the token.
func (s *tokenHash) isIn(r *http.Request) bool {
	want := s.sum.Load()
	given := r.Header.Values("Authorization")
	if want == nil || len(given) != 1 {
		return false
	}

	scheme, token, _ := strings.Cut(given[0], " ")
	sum := sha256.Sum256([]byte(token))
	return subtle.ConstantTimeCompare(sum[:], want[:]) == 1 && strings.EqualFold(scheme, "Bearer")
}

// callerOf returns the strictest access that the token of a request satisfies.
func (s *Server) callerOf(r *http.Request) access {
	switch {
	case s.readerToken.isIn(r): // This comes first, so that a reader gains nothing if both tokens are equal.
		return accessReader
	case s.token.isIn(r):
		return accessToken
	}
	return accessOpen
}

// tokenError says why a caller may not use a route with the declared access. All wrong tokens get the same answer.
func (s *Server) tokenError(r *http.Request, caller, declared access) error {
	setting := "failover.admin.token.file"
	hasToken := s.token.isSet()
	if declared == accessReader && s.readerToken.isSet() {
		setting = "failover.admin.reader.token.file or " + setting
		hasToken = true
	}

	switch {
	case caller == accessReader:
		return &admin.Error{
			Kind:   admin.KindForbidden,
			Detail: "the reader's token permits only reading the metrics, the status, the profile and the messages",
			Mend:   "send the token from failover.admin.token.file, or use the Unix socket",
		}
	case !hasToken:
		return &admin.Error{
			Kind:   admin.KindForbidden,
			Detail: "this request needs a token, and none is configured on this instance",
			Mend:   "set failover.admin.token.file, or use the Unix socket",
		}
	case len(r.Header.Values("Authorization")) == 0:
		return &admin.Error{
			Kind:   admin.KindUnauthorized,
			Detail: "this request needs the token from " + setting,
			Mend:   "send the header Authorization: Bearer TOKEN",
		}
	}

	return &admin.Error{
		Kind:   admin.KindUnauthorized,
		Detail: "the token is wrong: this instance has loaded another one from " + setting,
		Mend:   "send that token as Authorization: Bearer TOKEN; if you have changed the file, reload the instance",
	}
}
