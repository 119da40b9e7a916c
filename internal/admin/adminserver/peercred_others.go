//go:build !linux

package adminserver

import (
	"net"
	"os"
)

// peerOf assumes that the client runs as the same user as this process, because peer credentials are read
// only on Linux. The file permissions of the socket and its folder keep other users out.
func peerOf(*net.UnixConn) (uid, pid int, err error) { return os.Geteuid(), 0, nil }
