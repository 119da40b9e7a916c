//go:build !linux

package port

import (
	"net"
	"time"
)

func kernelRoundTrip(net.Conn) time.Duration { return 0 }
