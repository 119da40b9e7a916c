package adminserver

import (
	"net/http"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
)

// events streams the events of the instance until the client hangs up or is too slow, or until the
// server stops.
func (a *api) events(w http.ResponseWriter, r *http.Request) (any, error) {
	ctx := r.Context()
	out := apihttp.NewJSONStream(w, r)
	if r.Method == http.MethodHead {
		return nil, nil
	}
	stream := a.Node.Subscribe(ctx)
	var last admin.Event
	for e := range stream {
		if !out.Write(e.Type, e) || !out.Flush() {
			return nil, nil
		}
		last = e
	}
	if ctx.Err() == nil {
		last.Time = admin.Time{Time: time.Now()}
		last.Type = admin.EventCut
		last.Peer = ""
		last.Detail = "the reader was too slow or the instance stops; events were lost"
		_ = out.Write(last.Type, last) && out.Flush()
	}
	return nil, nil
}
