//go:build !linux

package natshook

import "net"

// sendQueueOf returns the zero value, so that only the end of a whole write shows that a slow link advances.
func sendQueueOf(net.Conn) sendQueue { return sendQueue{} }
