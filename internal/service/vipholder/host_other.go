//go:build !linux

package vipholder

import (
	"errors"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

var errUnsupported = errors.New("floating addresses need Linux")

type host struct{ hasRegular map[vip.Address]bool }

func check([]vip.Address) error { return errUnsupported }
func (host) set([]vip.Address, time.Duration, func() bool) ([]vip.Address, error) {
	return nil, errUnsupported
}
func (host) remove([]vip.Address) error                   { return errUnsupported }
func (host) announce([]vip.Address, func() bool) error    { return errUnsupported }
func (host) probe([]vip.Address, func()) (traffic, error) { return traffic{}, errUnsupported }

// CheckPlace returns an error, because floating addresses need Linux.
func CheckPlace(list []vip.Address) error { return check(list) }

// Unfit returns "", because [CheckPlace] refuses all floating addresses here.
func Unfit([]vip.Address) string { return "" }
