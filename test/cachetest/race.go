//go:build race

package cachetest

// raced makes Check compare contents less often, because a run with the race detector only looks for races.
const raced = true
