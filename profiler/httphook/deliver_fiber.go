package httphook

import (
	"log/slog"
	"net/http"
	"runtime"
	"strings"
	"sync"
)

// Fiber's adaptor.HTTPMiddleware applies a middleware to a placeholder at each request, and calls the real handler only
// after the middleware has returned. The request and the writer are the same as under adaptor.HTTPHandler, which works.
// So only the function that applies the middleware shows the difference.

// callSite is the top of a stack. It has room for a few functions that chain middleware.
type callSite [8]uintptr

// fiberSites caches the result of isInFiberAdaptor for each callSite, because Echo too applies a middleware at each
// request.
var fiberSites sync.Map

// isAppliedByFiber reports whether adaptor.HTTPMiddleware is applying the middleware.
func isAppliedByFiber() bool {
	const ownFrames = 3 // These are Callers, this function, and the result of Middleware.
	var site callSite
	runtime.Callers(ownFrames, site[:])

	isFiber, isKnown := fiberSites.Load(site)
	if !isKnown {
		isFiber = site.isInFiberAdaptor()
		fiberSites.Store(site, isFiber)
	}
	return isFiber.(bool)
}

// refuseUnderFiber answers a request whose handler the middleware cannot protect.
func (m *middleware) refuseUnderFiber(w http.ResponseWriter, r *http.Request) {
	const text = "Fiber's adaptor.HTTPMiddleware calls the handler after the middleware has returned, " +
		"which cannot protect it; register an http.Handler as adaptor.HTTPHandler(middleware(handler))"

	m.warnOfFiber.Do(func() { slog.Error("httphook: "+text, "workflow", m.step.Name()) })
	m.writeError(w, r, &refusal{http.StatusInternalServerError, text})
}

// isInFiberAdaptor reports whether the innermost function of Fiber belongs to adaptor.HTTPMiddleware. An outer one may
// adapt other middleware. Fiber is recognised by its files, because inlining renames the package of a closure.
func (s callSite) isInFiberAdaptor() bool {
	frames := runtime.CallersFrames(s[:])
	for {
		frame, hasMore := frames.Next()
		if strings.Contains(frame.File, "gofiber/fiber") {
			return strings.Contains(frame.Function, ".HTTPMiddleware.")
		}
		if !hasMore {
			return false
		}
	}
}
