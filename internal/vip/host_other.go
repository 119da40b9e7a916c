//go:build !linux

package vip

import (
	"errors"
	"time"
)

var errUnsupported = errors.New("floating addresses need Linux")

type host struct{ own map[Address]bool }

func check([]Address) error                                               { return errUnsupported }
func (host) set([]Address, time.Duration, func() bool) ([]Address, error) { return nil, errUnsupported }
func (host) remove([]Address) error                                       { return errUnsupported }
func (host) announce([]Address, func() bool) error                        { return errUnsupported }
func (host) probe([]Address, func()) (traffic, error)                     { return traffic{}, errUnsupported }

// CheckPlace returns an error, because floating addresses need Linux.
func CheckPlace(list []Address) error { return check(list) }

// Unfit returns "", because [CheckPlace] refuses all floating addresses here.
func Unfit([]Address) string { return "" }
