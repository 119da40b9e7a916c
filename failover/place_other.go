//go:build !linux

package failover

func fingerprint(string) string { return "" }

func isLocal(string) bool { return false }

func isContainerVolume(string) bool { return false }
