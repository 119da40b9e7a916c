package cachetypes

import "net/netip"

// Question is a request of one instance to another, which the caches only carry.
type Question struct {
	// Subject is one word.
	Subject string
	// Argument may be empty.
	Argument string
}

// Answer is a peer's answer to a [Question].
type Answer struct {
	// From is the address of the peer's cache.
	From netip.AddrPort
	Body []byte
}
