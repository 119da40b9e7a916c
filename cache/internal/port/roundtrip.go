package port

import (
	"net"
	"time"
)

// RoundTrip returns the shortest round trip that was seen on a connection, or 0 if that is unknown.
func RoundTrip(conn net.Conn) time.Duration {
	if simulated, ok := conn.(interface{ RoundTrip() time.Duration }); ok {
		return simulated.RoundTrip()
	}
	return kernelRoundTrip(conn)
}
