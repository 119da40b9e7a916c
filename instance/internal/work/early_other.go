//go:build !linux

package work

// startEarlyKeeper does nothing, because only Linux has a keeper.
func startEarlyKeeper(*Config) (end func(), err error) { return nil, nil }
