package adminserver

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

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// messageChangeTimeout is how long retry and cancel wait for an election, and for the commit.
const messageChangeTimeout = 10 * time.Second

func (a *api) messageRoutes() []route {
	all := []route{
		{"GET", admin.MessagesPath, accessReader, a.lists.Limit(a.listMessages)},
		{"GET", admin.MessagesAll, accessReader, a.slow.Limit(a.streamMessages)},
		{"GET", admin.MessagesWorkflows, accessReader, a.lists.Limit(a.listWorkflows)},
		{"GET", admin.MessagesShow, accessReader, a.lists.Limit(a.showMessage)},
		{"POST", admin.MessagesRetry, accessToken, a.waits.Limit(a.changeMessage(Messages.Retry))},
		{"POST", admin.MessagesCancel, accessToken, a.waits.Limit(a.changeMessage(Messages.Cancel))},
	}
	for i := range all {
		if a.Messages == nil {
			all[i].handler = func(http.ResponseWriter, *http.Request) (any, error) { return nil, admin.NoCache() }
		}
	}
	return all
}

// messageFilters returns the query parameters that set the fields of q, except Limit.
func messageFilters(q *admin.MessageQuery) *flag.FlagSet {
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
		return admin.CheckPhase(text)
	})
	params.Func("orderKey", "", func(text string) error {
		q.OrderKey = text
		return admin.CheckOrderKey(text)
	})
	params.Func("label", "", func(text string) error {
		q.Label = text
		_, _, err := admin.SplitLabel(text)
		return err
	})

	params.StringVar(&q.Workflow, "workflow", "", "")
	params.StringVar(&q.Search, "search", "", "")
	params.BoolVar(&q.Deep, "deep", false, "")
	apihttp.IntParam(params, &q.OlderMs, "olderMs", math.MaxInt64)
	apihttp.IntParam(params, &q.NewerMs, "newerMs", math.MaxInt64)

	apihttp.IntParam(params, &q.SlowerThanUs, "slowerThanUs", math.MaxInt64)
	params.StringVar(&q.Step, "step", "", "")
	params.StringVar(&q.FailedStep, "failedStep", "", "")
	params.BoolVar(&q.FailedAttempt, "failedAttempt", false, "")
	params.BoolVar(&q.AnyEnding, "anyEnding", false, "")
	apihttp.IntParam(params, &q.FromMs, "fromMs", math.MaxInt64)
	apihttp.IntParam(params, &q.ToMs, "toMs", math.MaxInt64)
	return params
}

func (a *api) listMessages(_ http.ResponseWriter, r *http.Request) (any, error) {
	q := admin.MessageQuery{Limit: defaultPage}
	params := messageFilters(&q)
	apihttp.IntParam(params, &q.Limit, "limit", admin.MaxMessages)
	params.Var(&q.After, "after", "")
	params.BoolVar(&q.InLabels, "inLabels", false, "")
	params.BoolVar(&q.ExactFirst, "exactFirst", false, "")
	if err := apihttp.ReadQuery(r, params); err != nil {
		return nil, err
	}
	return a.Messages.List(r.Context(), q), r.Context().Err()
}

// newestWalker is a [Messages] that can produce a long list without keeping it in memory.
type newestWalker interface {
	WalkNewest(ctx context.Context, q admin.MessageQuery, visit func(admin.Message) bool) (matches int)
}

// walkMessages visits all matching messages in any order. If q has a limit, it visits those that List would return.
func (a *api) walkMessages(ctx context.Context, q admin.MessageQuery, visit func(admin.Message) bool) {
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
	var q admin.MessageQuery
	params := messageFilters(&q)
	apihttp.IntParam(params, &q.Limit, "newest", math.MaxInt)
	if err := apihttp.ReadQuery(r, params); err != nil {
		return nil, err
	}

	out := apihttp.NewJSONStream(w, r)
	sent := true
	a.walkMessages(r.Context(), q, func(m admin.Message) bool {
		sent = out.Write("message", m)
		return sent
	})

	if !sent || r.Context().Err() != nil {
		out.Abort()
	}
	return nil, nil
}

// messageRef returns the message that a request names.
func (a *api) messageRef(b admin.MessageBody) (admin.MessageRef, error) {
	id, err := admin.DecodeKey(b.ID, b.IDEncoding)
	if err != nil {
		return admin.MessageRef{}, err
	}
	if id == "" {
		return admin.MessageRef{}, admin.Usage("the id is empty",
			a.target().Sprintf("%s lists the ids", shell.Interlok("messages ls")))
	}
	if b.TimeoutMs < 0 {
		return admin.MessageRef{}, admin.Usage("timeoutMs is negative",
			fmt.Sprintf("leave it out for %v", messageChangeTimeout))
	}

	return admin.MessageRef{
		ID:        id,
		Workflow:  b.Workflow,
		Once:      b.Once,
		Corrected: b.Corrected,
		Now:       b.Now,
		More:      b.More,
	}, nil
}

func (a *api) showMessage(_ http.ResponseWriter, r *http.Request) (any, error) {
	var b admin.MessageBody
	var params flag.FlagSet
	params.StringVar(&b.ID, "id", "", "")
	params.StringVar(&b.IDEncoding, "idEncoding", "", "")
	params.StringVar(&b.Workflow, "workflow", "", "")
	brief := params.Bool("brief", false, "")

	if err := apihttp.ReadQuery(r, &params); err != nil {
		return nil, err
	}

	of, err := a.messageRef(b)
	if err != nil {
		return nil, err
	}

	detail, err := a.Messages.Show(r.Context(), of, *brief)
	if isReader(r) {
		detail = readersMessage(detail)
	}
	return detail, err
}

// changeMessage returns the handler of retry or cancel. A change is logged, but not added to the history, because
// anybody may read the history.
func (a *api) changeMessage(change func(Messages, context.Context, admin.MessageRef) (admin.Message, error)) handler {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		var b admin.MessageBody
		if err := readBody(w, r, &b); err != nil {
			return nil, err
		}

		of, err := a.messageRef(b)
		if err != nil {
			return nil, err
		}

		timeout := messageChangeTimeout
		if b.TimeoutMs > 0 {
			timeout = apihttp.CappedMillis(b.TimeoutMs)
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
	return append(admin.MessageStates(), delivery.FilterNames()...)
}
