//go:build !unix

package userdir

// CanCreate always returns false on this system, because permissions are checked on Unix only.
func CanCreate(string) bool { return false }
