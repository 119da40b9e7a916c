//go:build !unix

package screen

import "io"

// columnsOf returns the width of the terminal w, or 0 if w is not a terminal.
func columnsOf(w io.Writer) int {
	if IsTerminal(w) {
		return UsualColumns
	}
	return 0
}
