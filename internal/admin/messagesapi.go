package admin

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// These are the routes of messages. An id is not part of the path, because browsers and proxies remove ".." and "//"
// from paths.
const (
	messagesPath   = "/v1/messages"
	messagesAll    = messagesPath + "/all"
	messagesShow   = messagesPath + "/show"
	messagesRetry  = messagesPath + "/retry"
	messagesCancel = messagesPath + "/cancel"
)

const (
	maxMessages          = 1000             // greatest number of messages on a page
	messageChangeTimeout = 10 * time.Second // how long retry and cancel wait for an election, and for the commit
)

func (a *api) messageRoutes() []route {
	all := []route{
		{"GET", messagesPath, a.lists.limit(a.listMessages)},
		{"GET", messagesAll, a.slow.limit(a.streamMessages)},
		{"GET", messagesWorkflows, a.lists.limit(a.listWorkflows)},
		{"GET", messagesShow, a.lists.limit(a.showMessage)},
		{"POST", messagesRetry, a.waits.limit(a.changeMessage(Messages.Retry))},
		{"POST", messagesCancel, a.waits.limit(a.changeMessage(Messages.Cancel))},
	}
	for i := range all {
		if a.Messages == nil {
			all[i].handler = func(http.ResponseWriter, *http.Request) (any, error) { return nil, noCache() }
		}
	}
	return all
}

// messageFilters returns the query parameters that set the fields of q, except Limit.
func messageFilters(q *MessageQuery) *flag.FlagSet {
	params := new(flag.FlagSet)
	params.Func("state", "", func(text string) error {
		q.State = text
		if !slices.Contains(listedStates(), text) {
			return errors.New("the state must be one of " + strings.Join(listedStates(), ", "))
		}
		return nil
	})
	params.Func("phase", "", func(text string) error {
		q.Phase = text
		return flowapi.CheckPhase(text)
	})
	params.Func("orderKey", "", func(text string) error {
		q.OrderKey = text
		return flowapi.CheckOrderKey(text)
	})

	params.StringVar(&q.Workflow, "workflow", "", "")
	params.StringVar(&q.Search, "search", "", "")
	params.BoolVar(&q.Deep, "deep", false, "")
	intParam(params, &q.OlderMs, "olderMs", math.MaxInt64)
	intParam(params, &q.NewerMs, "newerMs", math.MaxInt64)
	return params
}

func (a *api) listMessages(_ http.ResponseWriter, r *http.Request) (any, error) {
	q := MessageQuery{Limit: defaultPage}
	params := messageFilters(&q)
	intParam(params, &q.Limit, "limit", maxMessages)
	if err := readQuery(r, params); err != nil {
		return nil, err
	}
	return a.Messages.List(r.Context(), q), r.Context().Err()
}

// newestWalker is a [Messages] that can produce a long list without keeping it in memory.
type newestWalker interface {
	WalkNewest(ctx context.Context, q MessageQuery, visit func(Message) bool) (matches int)
}

// walkMessages visits all matching messages in any order. If q has a limit, it visits those that List would return.
func (a *api) walkMessages(ctx context.Context, q MessageQuery, visit func(Message) bool) {
	switch walker, ok := a.Messages.(newestWalker); {
	case q.Limit == 0:
		a.Messages.Walk(ctx, q, visit)
	case ok:
		walker.WalkNewest(ctx, q, visit)
	default:
		q.Limit = min(q.Limit, math.MaxInt32/4) // prevents an overflow in List
		slices.Values(a.Messages.List(ctx, q).Messages)(visit)
	}
}

// streamMessages streams any number of messages. If it stops early it aborts the response, so that the client cannot
// mistake a partial list for a complete one.
func (a *api) streamMessages(w http.ResponseWriter, r *http.Request) (any, error) {
	var q MessageQuery
	params := messageFilters(&q)
	intParam(params, &q.Limit, "newest", math.MaxInt)
	if err := readQuery(r, params); err != nil {
		return nil, err
	}

	out := newJSONStream(w, r)
	sent := true
	a.walkMessages(r.Context(), q, func(m Message) bool {
		sent = out.write("message", m)
		return sent
	})

	// A deadline in the past makes net/http omit the last chunk, which aborts the response.
	if !sent || r.Context().Err() != nil {
		_ = out.rc.SetWriteDeadline(time.Now())
	}
	return nil, nil
}

// messageBody names a message in a request.
type messageBody struct {
	ID         string `json:"id"`
	IDEncoding string `json:"idEncoding,omitempty"`
	Workflow   string `json:"workflow,omitempty"`
	TimeoutMs  int64  `json:"timeoutMs,omitempty"`
	Once       bool   `json:"once,omitempty"`
	Corrected  bool   `json:"corrected,omitempty"`
	Now        bool   `json:"now,omitempty"`
	More       bool   `json:"more,omitempty"`
}

// messageRef returns the message that a request names.
func (a *api) messageRef(b messageBody) (MessageRef, error) {
	id, err := decodeKey(b.ID, b.IDEncoding)
	if err != nil {
		return MessageRef{}, err
	}
	if id == "" {
		return MessageRef{}, usage("the id is empty",
			a.target().Sprintf("%s lists the ids", shell.Interlok("messages ls")))
	}
	if b.TimeoutMs < 0 {
		return MessageRef{}, usage("timeoutMs is negative", fmt.Sprintf("leave it out for %v", messageChangeTimeout))
	}

	return MessageRef{
		ID:        id,
		Workflow:  b.Workflow,
		Once:      b.Once,
		Corrected: b.Corrected,
		Now:       b.Now,
		More:      b.More,
	}, nil
}

func (a *api) showMessage(_ http.ResponseWriter, r *http.Request) (any, error) {
	var b messageBody
	var params flag.FlagSet
	params.StringVar(&b.ID, "id", "", "")
	params.StringVar(&b.IDEncoding, "idEncoding", "", "")
	params.StringVar(&b.Workflow, "workflow", "", "")
	brief := params.Bool("brief", false, "")

	if err := readQuery(r, &params); err != nil {
		return nil, err
	}

	of, err := a.messageRef(b)
	if err != nil {
		return nil, err
	}
	return a.Messages.Show(r.Context(), of, *brief)
}

// changeMessage returns the handler of retry or cancel. A change is logged, but not added to the history, because
// anybody may read the history.
func (a *api) changeMessage(change func(Messages, context.Context, MessageRef) (Message, error)) handler {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		var b messageBody
		if err := readBody(w, r, &b); err != nil {
			return nil, err
		}

		of, err := a.messageRef(b)
		if err != nil {
			return nil, err
		}

		timeout := messageChangeTimeout
		if b.TimeoutMs > 0 {
			timeout = cappedMillis(b.TimeoutMs)
		}
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()

		m, err := change(a.Messages, ctx, of)
		if err == nil {
			a.Log.Info().Str("path", r.URL.Path).Str("id", truncate(m.Key)).Str("by", senderOf(r)).
				Msg("An operator has changed a message")
		}
		return m, err
	}
}

// listedStates returns the values of the filter "state".
func listedStates() []string {
	return append(MessageStates(), delivery.FilterNames()...)
}
