//go:build linux

package compat

// intended lists how today's random programs differ from those of a release on purpose. Each rule has its reason in a
// comment, and has to occur. Keep it narrow, because the rest of a story is not compared once a rule has applied.
var intended = []rule{}
