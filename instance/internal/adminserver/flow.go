package adminserver

import "github.com/interlok-ha/interlok-ha/internal/workflow/flowserver"

// flowRoutes returns the routes of durable workflows, which share the limits of the listener.
func (a *api) flowRoutes() (all []route) {
	cfg := flowserver.Config{Engine: a.Flows, Writes: a.waits, Streams: a.streams, Lists: a.lists, Log: a.Log}
	for path, h := range flowserver.Routes(cfg) {
		all = append(all, route{"POST", path, h})
	}
	return all
}
