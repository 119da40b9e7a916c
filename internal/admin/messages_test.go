package admin

import (
	"context"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// fakeMessages has so many messages. The one with the greatest number was changed last.
type fakeMessages int

func (n fakeMessages) Walk(_ context.Context, _ MessageQuery, visit func(Message) bool) {
	for i := range int(n) {
		visit(Message{ID: fmt.Sprint(i), Updated: Time{time.UnixMilli(int64(i))}})
	}
}

func (n fakeMessages) List(ctx context.Context, q MessageQuery) MessagePage {
	p := MessagePage{Matches: int(n)}
	n.Walk(ctx, q, func(m Message) bool { p.Messages = append(p.Messages, m); return true })
	SortMessages(p.Messages)
	p.Messages = p.Messages[:min(int(n), q.Limit)]
	return p
}

func (n fakeMessages) Show(ctx context.Context, of MessageRef, _ bool) (MessageDetail, error) {
	m, err := n.Retry(ctx, of)
	return MessageDetail{Message: m, Timeline: []MessageEvent{{Type: "done", Value: []byte("[1]")}}}, err
}

func (fakeMessages) Retry(_ context.Context, of MessageRef) (Message, error) {
	return Message{ID: fmt.Sprintf("%q", of.ID), Workflow: of.Workflow}, nil
}

func (n fakeMessages) Cancel(ctx context.Context, of MessageRef) (Message, error) {
	return n.Retry(ctx, of)
}

func (fakeMessages) Workflows(context.Context, bool) (WorkflowList, error) {
	return WorkflowList{Workflows: []WorkflowSummary{{Name: "w", Counts: map[string]int{"done": 1}}}}, nil
}

// clientOf returns a client whose requests go to h.
func clientOf(t *testing.T, h http.Handler) *Client {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	c := NewClient("/run/a.sock")
	c.http.Transport.(*http.Transport).DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", s.Listener.Addr().String())
	}
	return c
}

func TestListsLongerThanAPage(t *testing.T) {
	system.MostlyWaits(t)
	const all = 2*maxMessages + 1
	c := clientOf(t, newAPI(Config{Node: newFakeNode(), Messages: fakeMessages(all)}, nil))

	for limit, want := range map[int]int{0: defaultPage, 1: 1, maxMessages + 1: maxMessages + 1, math.MaxInt: all} {
		p, err := c.Messages(t.Context(), MessageQuery{Limit: limit})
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
		of, want := MessageRef{ID: id, Workflow: "w&x"}, fmt.Sprintf("%q", id)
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
