//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package screen

import "os"

// HideInput does nothing on this system.
func HideInput(*os.File) (restore func()) { return func() {} }
