package adminserver

import (
	"net/http"
	"strings"
)

// access says who may call a route. Each value admits more callers than the one before it. The instance's user and root
// may call every route on the Unix socket.
type access int

const (
	// accessToken requires the API token. It is the zero value, so that it also applies to unknown paths.
	accessToken access = iota
	// accessReader also admits the reader's token. The route changes nothing, and shows no input, result or value.
	accessReader
	// accessOpen also admits strangers, who get only what public.go lists.
	accessOpen
	// accessProbe is for the health checks of a load balancer. It is like accessOpen, but accepts any Host header.
	accessProbe
)

// accessOf returns the access that the route of a request declares. It compares whole paths, so a route with a wildcard
// always requires the API token.
func (a *api) accessOf(r *http.Request) access {
	method := r.Method
	if isReadOnly(method) {
		method = http.MethodGet
	}
	return a.accesses[method+" "+r.URL.Path]
}

// declareAccess stores the access of a route for accessOf.
func (a *api) declareAccess(r route) {
	a.accesses[r.method+" "+strings.TrimSuffix(r.path, "{$}")] = r.access
}
