//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package mcast

import "golang.org/x/sys/unix"

// groupOption returns SO_REUSEPORT, which the BSDs require for several instances to share a multicast port.
// Unlike Linux, they need no option to filter packets by interface.
func groupOption(int) (option, value int) { return unix.SO_REUSEPORT, 1 }
