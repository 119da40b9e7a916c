package adminserver

import "github.com/interlok-ha/interlok-ha/internal/admin/apihttp"

// Flows serves the durable workflows.
type Flows interface {
	// Routes returns the handlers of its POST requests by their paths. They share the limits of the listener for
	// requests that wait for a commit, for streams, and for lists.
	Routes(writes, streams, lists *apihttp.Semaphore) map[string]apihttp.Handler
}

func (a *api) flowRoutes() (all []route) {
	if a.Flows == nil {
		return nil
	}

	for path, h := range a.Flows.Routes(a.waits, a.streams, a.lists) {
		all = append(all, route{"POST", path, accessToken, h})
	}
	return all
}
