package instance

import (
	"cmp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// installation describes how this instance is configured and started, for the remedies in its findings.
func (c *Config) installation() finding.Installation {
	in := finding.Installation{
		Origin:      func(key string) string { return c.Settings.Shown(key).Origin },
		Retries:     c.Settings.Election.Retries,
		IsLibrary:   c.CacheOnly != nil, // Package ha always sets this function.
		CacheBytes:  cmp.Or(c.Settings.Cache.MaxBytes, cache.DefaultMaxBytes()),
		MaxInFlight: c.Settings.Cache.MaxInFlight,
	}
	if file := c.Settings.File(); file != "" {
		in.File = finding.Path(file)
	}

	underSystemd := slices.ContainsFunc(c.Environ, func(v string) bool {
		return strings.HasPrefix(v, "INVOCATION_ID=")
	})
	in.IsUnpackaged = !underSystemd || !strings.HasPrefix(in.File, shell.SystemDir+"/")
	return in
}
