package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// forwardWait is how long a slave waits for the master to answer a forwarded request. Then it sends the request again,
// perhaps to the master's successor.
const forwardWait = 3 * time.Second

// request is a start, a signal or a cancel that any instance may forward to the master. Each is safe to repeat, so the
// forwarding instance stores nothing, and just sends it again if no answer arrives.
type request struct {
	Start  *flowapi.Run    `json:"start,omitempty"`
	Send   *flowapi.Signal `json:"send,omitempty"`
	Cancel *flowapi.Run    `json:"cancel,omitempty"`

	// Compare repeats Start.Compare, which is no part of the JSON of a run.
	Compare bool `json:"compare,omitempty"`
}

func (r request) check() error {
	switch {
	case r.Start != nil:
		return cmp.Or(r.Start.Check(), flowapi.CheckSize("the input", r.Start.Input))
	case r.Send != nil:
		return cmp.Or(r.Send.Check(), flowapi.CheckSize("the signal", r.Send.Value))
	case r.Cancel != nil:
		return r.Cancel.Check()
	}
	return errors.New("the request is not known; upgrade the master")
}

// commitOnMaster repeats a request until a master has committed or refused it.
func (e *Engine) commitOnMaster(ctx context.Context, r request) error {
	if err := r.check(); err != nil {
		return usageError(err)
	}

	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	for {
		err := e.serve(ctx, r)
		if admin.KindOf(err) == admin.KindNotMaster {
			err = e.forward(ctx, r)
		}

		again := admin.KindOf(err) == admin.KindNotMaster || admin.KindOf(err) == admin.KindTimeout
		if !again || errors.Is(err, cachetypes.ErrNoCalls) || !timing.Sleep(ctx, 5*pollEvery) {
			return err
		}
	}
}

// forward sends a request to the master once, and returns the master's answer as an error, or nil.
func (e *Engine) forward(ctx context.Context, r request) error {
	ctx, cancel := context.WithTimeout(ctx, forwardWait)
	defer cancel()

	var p admin.Problem
	b, err := e.cfg.Cache.Call(ctx, appendLine(nil, r))
	if err == nil && len(b) == 0 {
		return nil
	}

	if errors.Is(err, cachetypes.ErrNoCalls) {
		return apierror.New(admin.KindNotMaster, err.Error(), "run it on the master", err, cachetypes.ErrNotMaster)
	}
	if err = cmp.Or(err, json.Unmarshal(b, &p)); err != nil {
		return apierror.New(admin.KindNotMaster, "no master has confirmed the request: "+err.Error(),
			"repeat it, and "+apierror.SeeStatus(e.cfg.Target), err, cachetypes.ErrNotMaster)
	}
	return apierror.New(p.Kind, p.Detail, p.Mend)
}

// Serve answers a request that another instance has forwarded. The answer is empty if the request is committed.
func (e *Engine) Serve(ctx context.Context, b []byte) []byte {
	ctx, cancel := context.WithTimeout(ctx, forwardWait)
	defer cancel()

	var r request
	err := json.Unmarshal(b, &r)
	if r.Start != nil {
		r.Start.Compare = r.Compare
	}

	if err = cmp.Or(err, r.check()); err == nil {
		err = e.serve(ctx, r)
	}

	if why, ok := errors.AsType[*admin.Error](e.cfg.toAPIError(err)); ok {
		return appendLine(nil, admin.Problem{Kind: why.Kind, Detail: why.Detail, Mend: why.Mend})
	}
	return nil
}

// serve applies and commits a request if this instance is master. It waits for a commit even before it returns a
// refusal, because the commit proves that no other master has taken over.
func (e *Engine) serve(ctx context.Context, r request) (err error) {
	t := e.current()
	if t == nil {
		return e.cfg.toAPIError(cachetypes.ErrNotMaster)
	}

	if err := t.awaitResume(ctx); err != nil {
		return err
	}

	if r.Cancel != nil {
		if err = e.operate(ctx, *r.Cancel, (*term).cancelOnce); err == nil {
			return nil
		}
		return e.cfg.toAPIError(cmp.Or(t.commit(ctx, nil), err))
	}

	if r.Start != nil {
		if err := t.awaitLanes(ctx, *r.Start); err != nil {
			return e.cfg.toAPIError(err)
		}
	}

	e.writeDelayed()
	t.mu.Lock()
	if r.Start != nil {
		err = t.start(*r.Start)
	} else {
		err = t.send(*r.Send)
	}
	t.mu.Unlock()
	return e.cfg.toAPIError(cmp.Or(t.commit(ctx, nil), err)) // a deposed master must not say that a run is unknown
}
