package main

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// whyNotReliable returns why the cluster cannot rely on this instance yet, or "" if it can. After each start, an
// instance needs a moment to find the master, get its vote and catch up with the cache. That is normal, so the status
// does not list it as a problem. But a script that restarts one machine after another waits for `status --exit-code`,
// and must not stop the next machine during that time.
func whyNotReliable(s admin.Status) string {
	unready := func(code string) bool {
		return slices.ContainsFunc(s.Instance.Unready.Items(), func(f admin.Finding) bool { return f.Code == code })
	}

	switch {
	case s.Instance.State == admin.StateListening:
		return "it has just started, and listens for a master"
	case s.Master == nil && neverSawService(s):
		return "it has found no master since its start"
	case unready("joining"):
		return "its vote does not count yet"
	case unready("copying") && expectsCopy(s):
		return "its copy of the cache has not caught up with the master's"
	}
	return ""
}

// neverSawService reports whether the service has been down for as long as this instance runs.
func neverSawService(s admin.Status) bool {
	return s.Service != nil && s.Service.State == admin.ServiceDown && s.Service.OrEarlier
}

// expectsCopy reports whether this slave is meant to get a copy of the cache. A witness may keep none, and a Java
// master, which only protocol 3.3 can have, sends none.
func expectsCopy(s admin.Status) bool {
	if s.Cache == nil || s.Cache.Copy == nil {
		return false
	}
	return !s.Cache.Copy.NoCopy && (s.Cache.Copy.Connected || s.Settings.Design != string(config.Design33))
}
