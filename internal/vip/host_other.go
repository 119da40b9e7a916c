//go:build !linux

package vip

import (
	"errors"
	"net"
	"time"
)

var errUnsupported = errors.New("floating addresses need Linux")

type host struct{ own map[Address]bool }

func check([]Address) error                                { return errUnsupported }
func (host) set(Address, time.Duration, func() bool) error { return errUnsupported }
func (host) remove(Address) error                          { return errUnsupported }
func (host) announce(Address, bool, func() bool) (net.HardwareAddr, error) {
	return nil, errUnsupported
}

// CheckPlace returns an error, because floating addresses need Linux.
func CheckPlace(list []Address) error { return check(list) }

func hasCarrier(string) bool { return false }
