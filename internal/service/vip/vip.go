// Package vip has the type of a floating address. Package vipholder adds and removes the addresses. The
// type is apart from it, so that package config links no library for netlink.
package vip

import "net/netip"

// Address is a floating address with the prefix length of its network.
type Address struct {
	Prefix    netip.Prefix
	Interface string
}

func (a Address) String() string { return a.Prefix.String() + "@" + a.Interface }
