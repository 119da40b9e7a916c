package adminserver

import (
	"context"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// fakeMessages has so many messages. The one with the greatest number was changed last.
type fakeMessages int

func (n fakeMessages) Walk(_ context.Context, _ admin.MessageQuery, visit func(admin.Message) bool) {
	for i := range int(n) {
		visit(admin.Message{ID: fmt.Sprint(i), Updated: admin.Time{Time: time.UnixMilli(int64(i))}})
	}
}

func (n fakeMessages) List(ctx context.Context, q admin.MessageQuery) admin.MessagePage {
	p := admin.MessagePage{Matches: int(n)}
	n.Walk(ctx, q, func(m admin.Message) bool { p.Messages = append(p.Messages, m); return true })
	slices.Reverse(p.Messages) // The newest comes first.
	p.Messages = p.Messages[:min(int(n), q.Limit)]
	return p
}

func (n fakeMessages) Show(ctx context.Context, of admin.MessageRef, _ bool) (admin.MessageDetail, error) {
	m, err := n.Retry(ctx, of)
	return admin.MessageDetail{Message: m, Timeline: []admin.MessageEvent{{Type: "done", Value: []byte("[1]")}}}, err
}

func (fakeMessages) Retry(_ context.Context, of admin.MessageRef) (admin.Message, error) {
	return admin.Message{ID: fmt.Sprintf("%q", of.ID), Workflow: of.Workflow}, nil
}

func (n fakeMessages) Cancel(ctx context.Context, of admin.MessageRef) (admin.Message, error) {
	return n.Retry(ctx, of)
}

func (fakeMessages) Workflows(context.Context, bool) (admin.WorkflowList, error) {
	return admin.WorkflowList{Workflows: []admin.WorkflowSummary{{Name: "w", Counts: map[string]int{"done": 1}}}}, nil
}

// clientOf returns a client whose requests go to h.
func clientOf(t *testing.T, h http.Handler) *adminclient.Client {
	path := filepath.Join(system.SocketDir(t), "a.sock")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}

	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: h}}
	s.Start()
	t.Cleanup(s.Close)
	return adminclient.New(path)
}

func TestListsLongerThanAPage(t *testing.T) {
	system.MostlyWaits(t)
	const all = 2*admin.MaxMessages + 1
	c := clientOf(t, newAPI(Config{Node: newFakeNode(), Messages: fakeMessages(all)}, nil))

	for limit, want := range map[int]int{
		0:                     defaultPage,
		1:                     1,
		admin.MaxMessages + 1: admin.MaxMessages + 1,
		math.MaxInt:           all,
	} {
		p, err := c.Messages(t.Context(), admin.MessageQuery{Limit: limit})
		if err != nil || len(p.Messages) != want || p.Matches != all {
			t.Fatalf("limit %d: %d of %d, %v", limit, len(p.Messages), p.Matches, err)
		}
		if last := p.Messages[want-1].ID; last != fmt.Sprint(all-want) {
			t.Errorf("limit %d: the list ends with %s", limit, last)
		}
	}
}

func TestIDsArriveUnchanged(t *testing.T) {
	c := clientOf(t, newAPI(Config{Node: newFakeNode(), Messages: fakeMessages(0)}, nil))
	for _, id := range []string{"a/../b//", "..", "a b+c&d=e;f#g%2F", "\x00\x1b\n", "注文", "\xff"} {
		of, want := admin.MessageRef{ID: id, Workflow: "w&x"}, fmt.Sprintf("%q", id)
		if m, err := c.Message(t.Context(), of, true); m.ID != want || m.Workflow != of.Workflow {
			t.Errorf("show %q: %+v, %v", id, m, err)
		}
		if m, err := c.CancelMessage(t.Context(), of, 0); m.ID != want || m.Workflow != of.Workflow {
			t.Errorf("cancel %q: %+v, %v", id, m, err)
		}
	}
}

func TestMessagesNeedTheToken(t *testing.T) {
	s := serveTCP(t, Config{Messages: fakeMessages(1)}, TCP{Token: token}, nil)
	for _, r := range newAPI(Config{Node: newFakeNode()}, nil).messageRoutes() {
		if resp, _ := s.do(r.method, r.path, ""); resp.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s %s has the status %d, want 401", r.method, r.path, resp.StatusCode)
		}
	}
}
