//go:build !linux

package mcast

// more reports whether a packet waits in the multicast socket. Only Linux can check that. Elsewhere more
// returns true, so that the reader never pauses to batch packets (Config.Rest).
func (c *sockets) more() bool { return true }

// held returns the size of the socket's receive buffer on Linux, and 0 here. Only batched reads (Config.Rest)
// need the size, and only Linux supports them.
func (c *sockets) held() int { return 0 }

// hasCarrier reports whether the interface of the sockets is up, and has a carrier.
func (c *sockets) hasCarrier() bool { return c.ifi.isListedWithCarrier() }
