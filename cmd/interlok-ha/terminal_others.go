//go:build !unix

package main

import "io"

// columnsOf returns the width of the terminal w, or 0 if w is none.
func columnsOf(w io.Writer) int {
	if isTerminal(w) {
		return usualColumns
	}
	return 0
}
