package vip

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// probePause is the time between the end of one probe for a floating address and the next one.
const probePause = time.Second

// Rival is another machine that answers for a floating address.
type Rival struct {
	Address  Address
	Hardware net.HardwareAddr
}

// Probe returns the hardware address of another machine that answers for a within a second, or nil if none does. It
// returns an error if it could not send the query.
func Probe(a Address) (net.HardwareAddr, error) {
	mac, err := host{}.announce(a, true, func() bool { return false })
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	return mac, err
}

// Rivals returns the other machines that answer for the addresses while they are held here.
func (h *Holder) Rivals() (list []Rival) {
	if h == nil {
		return nil
	}
	rivals := h.rivals.Load()
	if rivals == nil {
		return nil
	}
	for _, a := range h.cfg.Addresses {
		if mac, ok := rivals.Load(a); ok {
			list = append(list, Rival{Address: a, Hardware: mac.(net.HardwareAddr)})
		}
	}
	return list
}

// watch probes for an address until ctx ends, and keeps its entry in rivals. Two probes in a row have to agree,
// because a packet can be lost, and a former master that wakes has the address for a moment.
func (h *Holder) watch(ctx context.Context, a Address, rivals *sync.Map) {
	released := func() bool { return ctx.Err() != nil }
	var last net.HardwareAddr
	for !released() {
		mac, _ := h.sys.announce(a, true, released)
		if mac == nil && last == nil {
			rivals.Delete(a)
		} else if mac != nil && last != nil && !released() {
			if _, known := rivals.Swap(a, mac); !known {
				h.cfg.Log.Error().Stringer("address", a).Stringer("by", mac).Msg("The floating address is in use " +
					"elsewhere too; check whether another machine or another cluster is configured with it")
			}
		}
		last = mac
		select {
		case <-ctx.Done():
		case <-time.After(probePause):
		}
	}
}
