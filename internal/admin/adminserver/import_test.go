package adminserver

import (
	"context"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// batchingCaches notes each put by its key, and each wait by a dot. It does not commit the key b.
type batchingCaches struct {
	Caches
	calls string
}

func (c *batchingCaches) BeginPut(_ context.Context, _, key string, _ []byte, _ bool) (commitWait, error) {
	c.calls += key
	return func(context.Context) error {
		if c.calls += "."; key == "b" {
			return &admin.Error{Kind: admin.KindTimeout, Detail: "not committed"}
		}
		return nil
	}, nil
}

func TestImportSharesCommits(t *testing.T) {
	var lines strings.Builder
	for _, key := range []string{"a", "b", "c"} {
		lines.WriteString(`{"cache":"x","key":"` + key + `","value":"v"}` + "\n")
	}
	c, w := new(batchingCaches), httptest.NewRecorder()
	r := httptest.NewRequest(http.MethodPost, "/v1/cache", strings.NewReader(lines.String()))
	newAPI(Config{Node: fullNode(), Caches: c}, nil).ServeHTTP(w, r)
	if c.calls != "abc..." || !regexp.MustCompile(`"taken": ?1\b`).Match(w.Body.Bytes()) {
		t.Errorf("calls %q, answer %s", c.calls, w.Body)
	}
}
