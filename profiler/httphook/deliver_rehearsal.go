package httphook

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// In a rehearsal the handler runs several times for one request. Each run has to find the request, the response and the
// router as the first one did.

// whyNoRestart returns why a handler that writes to rec cannot begin again, or "" if it can.
func whyNoRestart(rec *recorder) string {
	if rec.gin != nil {
		return "Gin runs its handlers only once for a request; put the middleware around the engine"
	}
	return ""
}

// wholeReply adds the cookies and a large body to a stored reply, so that a rehearsal compares those too.
func (rec *recorder) wholeReply(stored delivery.Reply) delivery.Reply {
	status, lines, _ := delivery.SplitHead(stored.Head)
	header := bytes.NewBuffer(bytes.Clone(lines))
	cookies := http.Header{"Set-Cookie": slices.Sorted(slices.Values(rec.header["Set-Cookie"]))}
	_ = cookies.Write(header) // A Buffer does not fail.

	whole := delivery.Reply{Head: delivery.Head(status, header.Bytes()), Body: stored.Body}
	if stored.Cut {
		whole.Body = rec.body
	}
	return whole
}

// reset forgets the response of an earlier run. outer has the headers that were set before the first one.
func (rec *recorder) reset(outer http.Header) {
	rec.discard()
	clear(rec.Header())
	maps.Copy(rec.Header(), outer.Clone())
}

// forRun returns the request and the context for one run of a rehearsal.
func (req *request) forRun(ctx context.Context) (*request, context.Context) {
	if req.routing == nil {
		req.routing = new(routing)
	}
	req.routing.restore()

	own := *req
	own.original = req.original.Clone(ctx) // A handler may change the headers or the URL.
	return &own, routedContext{ctx, req.routing}
}

// routing has the state of a router of chi that surrounds the middleware. chi keeps that state in the request's
// context, and uses it up on the way to a subrouter, so that a second run would get 404. This package does not import
// chi, and so recognises the state by its type when a router first looks it up.
type routing struct {
	// mu guards the fields below.
	mu sync.Mutex
	// live is the struct that chi changes, and first is a copy from before its first use inside the middleware.
	live, first reflect.Value
}

// routedContext shows the values that are looked up in it to routing.
type routedContext struct {
	context.Context
	routing *routing
}

func (c routedContext) Value(key any) any {
	value := c.Context.Value(key)
	if v := reflect.ValueOf(value); v.Kind() == reflect.Pointer && isChiContext(v.Type().Elem()) && !v.IsNil() {
		c.routing.keep(v.Elem())
	}
	return value
}

func isChiContext(t reflect.Type) bool {
	return t.Name() == "Context" && strings.HasPrefix(t.PkgPath(), "github.com/go-chi/chi")
}

// keep copies the state, unless there is a copy already.
func (r *routing) keep(live reflect.Value) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.live.IsValid() {
		r.live = live
		r.first = reflect.New(live.Type()).Elem()
		assignApart(r.first, live)
	}
}

// restore puts the state back, if an earlier run has used it.
func (r *routing) restore() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.live.IsValid() {
		assignApart(r.live, r.first)
	}
}

// assignApart assigns one struct to another, which gets its own copies of the slices, because chi overwrites those.
func assignApart(to, from reflect.Value) {
	to.Set(from)
	copySlices(to)
}

// copySlices replaces each slice in an addressable value by a copy, also in the fields that are not exported.
func copySlices(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for _, field := range v.Fields() {
			copySlices(field)
		}
	case reflect.Slice:
		writable := reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
		writable.Set(reflect.AppendSlice(reflect.Zero(v.Type()), writable))
	default:
	}
}
