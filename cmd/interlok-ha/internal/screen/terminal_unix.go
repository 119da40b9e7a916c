//go:build unix

package screen

import (
	"cmp"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// columnsOf returns the width of the terminal w, or 0 if w is not a terminal.
func columnsOf(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok || !IsTerminal(w) {
		return 0
	}

	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return cmp.Or(int(size.Col), UsualColumns)
}
