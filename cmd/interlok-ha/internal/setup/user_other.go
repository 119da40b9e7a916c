//go:build !linux

package setup

// AsUserOf calls f. Only Linux has services of systemd.
func AsUserOf(_ map[string]string, f func()) { f() }
