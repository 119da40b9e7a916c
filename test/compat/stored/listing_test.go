//go:build linux

package stored

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
)

// A listing has facts about a cluster. The first word of a fact is its kind.
type listing []string

func readListing(t *testing.T, path string) listing {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.FieldsFunc(string(text), func(c rune) bool { return c == '\n' })
}

func (l *listing) add(format string, args ...any) {
	*l = append(*l, strings.TrimSpace(fmt.Sprintf(format, args...)))
}

// of returns the facts of one kind, without that first word.
func (l listing) of(kind string) (facts []string) {
	for _, fact := range l {
		if rest, ok := strings.CutPrefix(fact, kind+" "); ok {
			facts = append(facts, rest)
		}
	}
	return facts
}

// only returns the whole facts of the given kinds.
func (l listing) only(kinds ...string) listing {
	return slices.DeleteFunc(slices.Clone(l), func(fact string) bool {
		kind, _, _ := strings.Cut(fact, " ")
		return !slices.Contains(kinds, kind)
	})
}

// without returns the facts that are not among the others.
func without(facts, others []string) []string {
	return slices.DeleteFunc(slices.Clone(facts), func(fact string) bool { return slices.Contains(others, fact) })
}

// client returns a client for the socket of the named instance.
func (c *cluster) client(name string) *http.Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", c.Socket(name))
	}
	return &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: patience}
}

// get decodes an instance's answer. It uses neither the client nor the types of package admin, because the same code
// has to list each release. It returns false if the instance lacks the route.
func (c *cluster) get(name, path string, answer any) bool {
	c.t.Helper()
	response, err := c.client(name).Get("http://instance" + path)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()

	if response.StatusCode == http.StatusNotFound {
		return false
	}
	if err := json.NewDecoder(response.Body).Decode(answer); err != nil || response.StatusCode != http.StatusOK {
		c.t.Fatalf("GET %s on %s gives %s and the error %v", path, name, response.Status, err)
	}
	return true
}

// entry is an entry of the default cache.
type entry struct {
	Key, State, Workflow string
	InFlight             bool
	Published            []string
}

func (c *cluster) entries(name, query string) []entry {
	c.t.Helper()
	var page struct{ Entries []entry }
	c.get(name, "/v1/cache/FAILOVER_CACHE?limit=1000"+query, &page)
	return page.Entries
}

// message is a message of the hooks, or a run.
type message struct {
	ID, Workflow, State, Phase, Error, Unfinished, Parent, OrderKey string
	Run                                                             bool
	Repeated                                                        []string
	Parts                                                           json.RawMessage
}

func (m message) name() string { return m.Workflow + "/" + m.ID }

// is reports whether the id begins with one of the words that the package's comment explains.
func (m message) is(word string) bool { return strings.HasPrefix(m.ID, word) }

func (c *cluster) messages(name, query string) []message {
	c.t.Helper()
	var page struct{ Messages []message }
	c.get(name, "/v1/messages?limit=1000"+query, &page)
	slices.SortFunc(page.Messages, func(a, b message) int { return strings.Compare(a.name(), b.name()) })
	return page.Messages
}

// These are the kinds of the facts that [cluster.listData] returns.
var (
	entryKinds   = []string{"entry", "published", "diverged"}
	messageKinds = []string{"message", "error", "parent", "order-key", "parts", "effect", "event", "label", "took"}
)

// listData lists what an instance has in its caches.
func (c *cluster) listData(name string) listing {
	c.t.Helper()
	l := c.listEntries(name)
	for _, m := range c.messages(name, "") {
		if !m.is("leftover") {
			l = append(l, c.listMessage(name, m)...)
		}
	}
	return l
}

func (c *cluster) listEntries(name string) (l listing) {
	c.t.Helper()
	for _, e := range c.entries(name, "") {
		switch {
		case strings.HasPrefix(e.Key, "flow"): // The engine's records are compared as messages.
		case strings.HasPrefix(e.Key, "leftover"):
			l.add("entry %s", e.Key)
		case e.Workflow != "":
			l.add("entry %s %s of %s", e.Key, e.State, e.Workflow)
			for _, step := range e.Published {
				l.add("published %s %s", e.Key, step)
			}
		default:
			l.add("entry %s inFlight=%v %+q", e.Key, e.InFlight, c.do(name, "cache", "get", e.Key))
		}
	}

	for _, e := range c.entries(name, "&orphans=true") {
		l.add("diverged %s", e.Key)
	}
	return l
}

func (c *cluster) listMessage(name string, m message) (l listing) {
	c.t.Helper()
	var detail struct {
		Effects  []struct{ Name, ID, Key, State string }
		Timeline []struct {
			Type, Step string
			Value      json.RawMessage
		}
		Labels map[string]string
		Story  []struct {
			Step, Label string
			Type        string
			Attempt     int
			TookUs      int64
		}
	}
	c.get(name, "/v1/messages/show?"+url.Values{"id": {m.ID}, "workflow": {m.Workflow}}.Encode(), &detail)

	l.add("message %s %s", m.name(), m.State)
	for _, field := range [][2]string{
		{"error", m.Error}, {"parent", m.Parent}, {"order-key", m.OrderKey}, {"parts", string(m.Parts)},
	} {
		if field[1] != "" {
			l.add("%s %s %s", field[0], m.name(), field[1])
		}
	}

	for _, e := range detail.Effects {
		l.add("effect %s %s#%s %s %s", m.name(), e.Name, e.ID, e.Key, e.State)
	}
	for _, e := range detail.Timeline {
		if m.Run && e.Value != nil {
			l.add("event %s %s %s %s", m.name(), e.Type, e.Step, abridged(e.Value))
		}
	}

	for _, label := range slices.Sorted(maps.Keys(detail.Labels)) {
		l.add("label %s %s=%s", m.name(), label, detail.Labels[label])
	}

	// The time of a step that was cut off is not stored, but follows from the end of its attempt.
	isInterrupted := map[int]bool{}
	for _, e := range detail.Story {
		isInterrupted[e.Attempt] = isInterrupted[e.Attempt] || e.Type == "interrupted"
	}
	for _, e := range detail.Story {
		isCutOff := e.Type == "in-doubt" && isInterrupted[e.Attempt]
		if step := cmp.Or(e.Label, e.Step); step != "" && e.TookUs > 0 && !isCutOff {
			l.add("took %s %s %dµs", m.name(), step, e.TookUs)
		}
	}
	return l
}

// abridged returns a value, or the hash of a long one.
func abridged(value []byte) string {
	if len(value) > 1000 {
		return fmt.Sprintf("sha256:%x", sha256.Sum256(value))
	}
	return string(value)
}

// term is a term in the history.
type term struct {
	Instance, ID, Cause string
	Epoch               uint64
	To                  *string
	Messages            []string
}

type history struct {
	Terms   []term
	Changes []struct{ Instance, What string }
}

func (c *cluster) history(name string) (h history) {
	c.t.Helper()
	c.get(name, "/v1/history", &h)
	return h
}

// agreedVoters returns the number of voters, or 0 if the instances have not agreed on any.
func (c *cluster) agreedVoters(name string) int {
	c.t.Helper()
	var status struct {
		Votes struct {
			Agreed bool
			Voters []any
		}
	}
	c.get(name, "/v1/status", &status)

	if !status.Votes.Agreed {
		return 0
	}
	return len(status.Votes.Voters)
}

// listPast lists what an instance knows of its cluster.
func (c *cluster) listPast(name string) (l listing) {
	c.t.Helper()
	if n := c.agreedVoters(name); n > 0 {
		l.add("voters %d", n)
	}

	h := c.history(name)
	for _, t := range h.Terms {
		l.add("term %d %s %s", t.Epoch, t.Instance, t.ID)
		if t.To != nil {
			l.add("term %d ended by %s", t.Epoch, t.Cause)
		}
	}
	for _, change := range h.Changes {
		l.add("change %s %s", change.Instance, change.What)
	}
	return l
}
