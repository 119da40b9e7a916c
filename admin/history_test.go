package admin

import (
	"strings"
	"testing"
)

// The history is public, but the ids of messages are only for those who may read the cache.
func TestPublicHistoryNamesNoMessages(t *testing.T) {
	for _, tt := range []struct {
		name          string
		remote, named bool
		headers       []string
	}{
		{"on loopback", false, true, nil},
		{"from another machine", true, false, nil},
		{"with a wrong token", true, false, []string{"Authorization: Bearer wrong"}},
		{"with the token", true, true, []string{"Authorization: Bearer " + token}},
	} {
		_, text := serveTCP(t, Config{}, TCP{Token: token}, tt.remote, nil).do("GET", "/v1/history", "", tt.headers...)
		if !strings.Contains(text, `"inFlight":1`) || strings.Contains(text, "order-17") != tt.named {
			t.Errorf("%s: history = %s, want 1 message in flight (with its id: %t)", tt.name, text, tt.named)
		}
	}
	for _, owner := range []bool{true, false} {
		path, _ := serve(t, newFakeNode(), func(s *Server) { s.everybody, s.allowed = true, func(int) bool { return owner } })
		h, err := NewClient(path).History(t.Context())
		if err != nil || (len(h.Terms[0].Messages) > 0) != owner {
			t.Errorf("on the socket, as its owner %v: %+v, %v", owner, h, err)
		}
	}
}
