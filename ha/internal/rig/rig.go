// Package rig lets package hatest change how ha.Join builds an instance, without a field in ha.Config.
package rig

import (
	"context"

	"github.com/interlok-ha/interlok-ha/instance"
)

type key struct{}

// With returns a context that makes ha.Join start from cfg, instead of the surroundings of this process.
func With(ctx context.Context, cfg instance.Config) context.Context {
	return context.WithValue(ctx, key{}, cfg)
}

// From returns what was passed to [With].
func From(ctx context.Context) (cfg instance.Config, ok bool) {
	cfg, ok = ctx.Value(key{}).(instance.Config)
	return cfg, ok
}
