package cacheapi

import (
	"context"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// Export calls visit for every entry that a cache has at one position, until visit returns false.
func (a API) Export(name string, visit func(*cache.Entry) bool) error {
	if _, err := a.cacheNamed(name); err != nil {
		return err
	}
	return a.export(name, func(_ string, e *cache.Entry) bool { return visit(e) })
}

// ExportAll is like Export for all caches.
func (a API) ExportAll(visit func(name string, e *cache.Entry) bool) error {
	return a.export("", visit)
}

// export visits the entries of the named cache, or of all caches if the name is empty. It refuses if this instance has
// no copy.
func (a API) export(name string, visit func(string, *cache.Entry) bool) error {
	if c := a.cfg.Cache; c.Pos() == (cache.Pos{}) || c.Integrity().None {
		return apierror.New(admin.KindRefused, "this instance has no copy of the cache, so the export would be empty",
			a.cfg.Target.Sprintf("run it on the master, or on a slave that %s shows as in sync",
				shell.Interlok("status")))
	}

	a.cfg.Cache.Export(name, visit)
	return nil
}

// BeginPut is like Put, but does not wait for the commit. It returns a function that waits. It serves imports,
// which keep the cluster's version of a run, so it skips any other version and returns nil.
func (a API) BeginPut(
	ctx context.Context, name, key string, value []byte, inFlight bool,
) (func(context.Context) error, error) {
	n, err := a.namedForPut(name)
	if err != nil {
		return nil, err
	}
	if err := checkKeepsRun(n, key, value); err != nil {
		if isRunRecord(value) {
			return nil, nil
		}
		return nil, err
	}

	wait, err := n.BeginPut(ctx, key, value, inFlight)
	return func(ctx context.Context) error { return a.toAPIError(wait(ctx)) }, a.toAPIError(err)
}
