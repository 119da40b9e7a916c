package escape

import "strings"

// ShellWord puts a text in single quotes, so that a POSIX shell reads it as one literal word.
func ShellWord(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
