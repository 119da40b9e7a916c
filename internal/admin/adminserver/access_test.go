package adminserver

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

const (
	readerToken  = "fedcba9876543210fedcba9876543210"
	readerBearer = "Authorization: Bearer " + readerToken
)

// These lists classify each route for the reader's token, apart from the dashboard's files. Permit a route only if it
// changes nothing, and can show no input, result or value. A path that ends with a slash stands for all below it.
var (
	permittedToReader = []string{
		"GET /{$}", "GET /metrics", "GET /v1/openapi.json",
		"GET /healthz", "GET /readyz", "GET /master", "GET /primary", "GET /leader", "GET /slave", "GET /replica",
		"OPTIONS /healthz", "OPTIONS /readyz", "OPTIONS /master", "OPTIONS /primary", "OPTIONS /leader",
		"OPTIONS /slave", "OPTIONS /replica",
		"GET /v1/status", "GET /v1/events", "GET /v1/history", "GET /v1/members", "GET /v1/profile",
		"GET /v1/messages", "GET /v1/messages/all", "GET /v1/messages/workflows", "GET /v1/messages/show",
	}
	refusedToReader = []string{
		"GET /v1/cache", "POST /v1/cache", "GET /v1/cache/{cache}", "GET /v1/cache/{cache}/digest",
		"GET /v1/cache/{cache}/{key...}", "PUT /v1/cache/{cache}/{key...}", "DELETE /v1/cache/{cache}/{key...}",
		"GET /v1/export", "GET /v1/backup", "GET /v1/in-flight", "GET /v1/wait",
		"POST /v1/switchover", "POST " + admin.CancelHandoverPath, "POST /v1/drain", "POST /v1/resume",
		"POST /v1/promote", "POST /v1/maintenance", "POST /v1/forget", "POST /v1/members/rm", "POST /v1/fence/confirm",
		"POST /v1/acknowledge", "POST " + admin.AcknowledgeMessagesPath,
		"POST /v1/messages/retry", "POST /v1/messages/cancel",
		"POST /v1/steps", "POST " + declarePath, "POST " + admin.DeliveriesPrefix, "POST " + admin.FlowPrefix,
	}
)

func isListed(list []string, r route) bool {
	name := r.method + " " + r.path
	return slices.ContainsFunc(list, func(listed string) bool {
		return name == listed || (strings.HasSuffix(listed, "/") && strings.HasPrefix(name, listed))
	})
}

func TestEachRouteIsClassifiedForTheReader(t *testing.T) {
	node := newFakeNode()
	cfg := Config{Node: node, Caches: fullCaches(t), Steps: &fakeSteps{}, Flows: fakeFlows{}, Messages: fakeMessages(1)}
	s := serveTCP(t, cfg, TCP{Token: token, ReaderToken: readerToken}, nil)
	fill := strings.NewReplacer("{$}", "", "{cache}", admin.DefaultCache, "{key...}", "k", "/show", "/show?id=1")

	for _, r := range newAPI(cfg, nil).routes() {
		_, isFile := dashboardTypes[r.path]
		isPermitted := isFile || isListed(permittedToReader, r)
		if isPermitted == isListed(refusedToReader, r) {
			t.Errorf("%s %s has to be in exactly one of permittedToReader and refusedToReader", r.method, r.path)
			continue
		}

		request, err := http.NewRequest(r.method, s.URL()+fill.Replace(r.path), nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Close = true
		request.Header.Set("Authorization", "Bearer "+readerToken)
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()

		want := []int{http.StatusForbidden}
		if isPermitted {
			want = []int{http.StatusOK, http.StatusServiceUnavailable} // A probe for a slave fails on a master.
		}
		if !slices.Contains(want, answer.StatusCode) {
			t.Errorf("%s %s answers the reader with %d, want one of %v", r.method, r.path, answer.StatusCode, want)
		}
	}

	if orders := node.ordered(); len(orders) > 0 {
		t.Errorf("the reader has ordered %q, want nothing", orders)
	}
}

// A cache key may look like the way to a route that a reader may call.
func TestReaderGetsNoEntryWhoseKeyLooksLikeAPath(t *testing.T) {
	s := serveTCP(t, Config{Caches: fullCaches(t)}, TCP{Token: token, ReaderToken: readerToken}, nil)
	for _, key := range []string{"../../status", "..%2F..%2Fmessages", "../../../metrics"} {
		answer, _ := s.do("GET", "/v1/cache/"+admin.DefaultCache+"/"+key, "", readerBearer)
		if answer.StatusCode != http.StatusForbidden {
			t.Errorf("the key %s: status = %d, want 403", key, answer.StatusCode)
		}
	}
}

// messagesWithValues shows a message that has a value in each place where one can be.
type messagesWithValues struct{ fakeMessages }

func (messagesWithValues) Show(context.Context, admin.MessageRef, bool) (admin.MessageDetail, error) {
	events := []admin.MessageEvent{{Step: "ship", Value: []byte(`"private"`), Preview: "private"}}
	return admin.MessageDetail{Timeline: events, Story: events}, nil
}

func TestReaderGetsNoValuesAndNoArguments(t *testing.T) {
	node := newFakeNode()
	node.status.Workload = &admin.Workload{Command: []string{"/bin/shop", "--password=private"}}
	cfg := Config{Node: node, Messages: messagesWithValues{}}
	s := serveTCP(t, cfg, TCP{Token: token, ReaderToken: readerToken}, nil)

	for path, want := range map[string]string{"/v1/messages/show?id=1": `"ship"`, "/v1/status": `"readOnly"`} {
		_, answer := s.do("GET", path, "", readerBearer)
		if strings.Contains(answer, "private") || !strings.Contains(answer, want) {
			t.Errorf("the reader gets from %s: %s, want %s and nothing private", path, answer, want)
		}
		if _, answer := s.do("GET", path, "", bearer); !strings.Contains(answer, "private") {
			t.Errorf("the API token gets from %s: %s, want all", path, answer)
		}
	}
}

func TestReadersTokenWorksWithoutAnAPIToken(t *testing.T) {
	s := serveTCP(t, Config{}, TCP{ReaderToken: readerToken}, nil)
	for header, want := range map[string]int{
		readerBearer:  http.StatusOK,
		bearer:        http.StatusUnauthorized,
		"Accept: */*": http.StatusUnauthorized,
	} {
		if answer, body := s.do("GET", "/v1/profile", "", header); answer.StatusCode != want {
			t.Errorf("with %q: status = %d, want %d: %s", header, answer.StatusCode, want, body)
		}
	}
}

func TestReadersTokenNeedsTLSBeyondLoopback(t *testing.T) {
	err := CheckTCP(&TCP{Listen: "0.0.0.0:0", ReaderToken: readerToken})
	if admin.KindOf(err) != admin.KindBadListen {
		t.Errorf("error = %v, want the refusal of a token in clear text", err)
	}
}
