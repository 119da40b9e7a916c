//go:build !unix

package statedir

// IsInUse returns false, because an instance does not lock its state directory on this system.
func IsInUse(string) bool { return false }
