//go:build !unix

package setup

func isInUse(string) bool { return false }
