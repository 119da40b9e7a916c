package setup

import "strings"

// Release 0.10.0 has fixed warnings and origins as exported strings of package config. Only this file takes them apart.

// withoutSetFlag returns a warning without the place "--set". init and join pass all settings in that way, so it is not
// what the user has typed.
func withoutSetFlag(warning string) string { return strings.TrimPrefix(warning, "--set: ") }

// isLineOf reports whether the origin of a setting is a line of this file.
func isLineOf(file, origin string) bool { return strings.HasPrefix(origin, file+":") }
