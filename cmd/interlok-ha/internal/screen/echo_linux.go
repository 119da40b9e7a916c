package screen

import "golang.org/x/sys/unix"

// These requests read and change the modes of a terminal.
const getTermios, setTermios = unix.TCGETS, unix.TCSETS
