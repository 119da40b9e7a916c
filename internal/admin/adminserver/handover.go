package adminserver

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
)

// deadlineDrainer is an [Instance] whose drain can wait for the service until a deadline.
type deadlineDrainer interface {
	DrainBy(ctx context.Context, force bool, deadline time.Time) error
}

// switchoverWatcher is an [Instance] whose switchover can wait for the service.
type switchoverWatcher interface {
	// WatchSwitchover is called before the switchover. Its result waits until the service works on the successor.
	WatchSwitchover() func(ctx context.Context, successor string) error
}

// serviceDeadline returns until when a request waits for the service, or the zero time if it declines the wait.
func serviceDeadline(r *http.Request) (time.Time, error) {
	// Unknown query parameters are not rejected, because these routes have always ignored them.
	longest := strconv.FormatInt(admin.LongestServiceWait.Milliseconds(), 10)
	waitMs, err := strconv.ParseInt(cmp.Or(r.URL.Query().Get("serviceWaitMs"), longest), 10, 64)
	switch {
	case err != nil || waitMs < 0:
		return time.Time{}, admin.Usage("serviceWaitMs is not a number of milliseconds",
			"leave it out, or pass 0 for no wait")
	case waitMs == 0:
		return time.Time{}, nil
	}
	return time.Now().Add(apihttp.CappedMillis(waitMs)), nil
}

func (a *api) switchover(w http.ResponseWriter, r *http.Request) (any, error) {
	deadline, err := serviceDeadline(r)
	if err != nil {
		return nil, err
	}

	handOver := operationHandler(a, a.handOver)
	node, ok := a.Node.(switchoverWatcher)
	if !ok || deadline.IsZero() {
		return handOver(w, r)
	}

	// The wait is no part of the operation, so that the history has the order even if the service then fails.
	awaitService := node.WatchSwitchover()
	answer, err := handOver(w, r)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithDeadline(r.Context(), deadline)
	defer cancel()
	return answer, awaitService(ctx, answer.(admin.SwitchoverAnswer).Master)
}

// handOver carries out a switchover until there is a new master.
func (a *api) handOver(ctx context.Context, body admin.SwitchoverBody) (any, error) {
	to := cmp.Or(body.To, new("")) // an empty name stands for the best successor
	switch {
	case body.To != nil && *to == "":
		return nil, admin.Usage(`the field "to" is empty`, "name an instance, or leave it out for the next in line")
	case body.TimeoutMs < 0:
		return nil, admin.Usage("timeoutMs is negative", "leave it out for the instance's own")
	}
	if body.TimeoutMs > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, apihttp.CappedMillis(body.TimeoutMs))
		defer cancel()
	}
	master, err := a.Node.Switchover(ctx, *to)
	return admin.SwitchoverAnswer{Master: master}, err
}

func (a *api) drain(w http.ResponseWriter, r *http.Request) (any, error) {
	deadline, err := serviceDeadline(r)
	if err != nil {
		return nil, err
	}

	return operationHandler(a, func(ctx context.Context, body admin.ForceBody) (any, error) {
		if node, ok := a.Node.(deadlineDrainer); ok && !deadline.IsZero() {
			return a.respond(node.DrainBy(ctx, body.Force, deadline))
		}
		return a.respond(a.Node.Drain(ctx, body.Force))
	})(w, r)
}
