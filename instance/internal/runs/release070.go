package runs

import "strings"

// looksKeylessIn070 reports whether a key has the form of those that "messages send" made up to release 0.7.0, which is
// 26 characters of base32. A program can choose such a key too, so later releases record that in Event.Keyed.
func looksKeylessIn070(key string) bool {
	return len(key) == 26 && strings.Trim(key, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}
