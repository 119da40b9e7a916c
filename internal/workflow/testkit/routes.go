package testkit

import (
	"context"
	"net"
	"net/http"
	"sync"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowserver"
)

// serveRoutes serves an engine as an instance does, until ctx ends. It returns when no call uses the engine any more.
func serveRoutes(ctx context.Context, listener net.Listener, engine flowapi.Engine) {
	routes := flowserver.Routes(flowserver.Config{Engine: engine, Log: zerolog.Nop()})
	routes[stream.GreetingPath] = func(http.ResponseWriter, *http.Request) (any, error) { return struct{}{}, nil }

	// Each request holds a read lock, because the server does not wait for those that have become streams.
	var requests sync.RWMutex
	handler := apihttp.Answer(zerolog.Nop(), func(w http.ResponseWriter, r *http.Request) (any, error) {
		if !requests.TryRLock() {
			return nil, context.Canceled
		}
		defer requests.RUnlock()

		if err := apihttp.AdmitProgram(w, r); err != nil {
			return nil, err
		}
		if route := routes[r.URL.Path]; route != nil {
			return route(w, r)
		}
		return nil, &admin.Error{Kind: admin.KindUnknown, Detail: "the engine of a test has no path " + r.URL.Path}
	})

	server := http.Server{
		Handler:     handler,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ReadTimeout: admin.IdleTimeout,
	}
	go func() { _ = server.Serve(listener) }() // It ends with Close, which also closes the listener.

	<-ctx.Done()
	requests.Lock()
	_ = server.Close()
}
