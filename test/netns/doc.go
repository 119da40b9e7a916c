// Package netns tests the built program in network namespaces that are joined
// by a bridge: floating addresses, witnesses, everyday faults, unicast without
// multicast. Nothing is attached to an interface of the host.
//
// It needs root, `ip` and `bridge`; without them its tests are skipped.
package netns
