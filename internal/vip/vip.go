// Package vip keeps floating addresses on the machine of the master, and on no other machine. Start with
// [New].
//
// When the master's lease ends, the [Holder] removes the addresses. If the instance is dead or frozen, its keeper calls
// [Remove]. For the case that both are, each address has a lifetime, which the master keeps renewing. The kernel then
// removes the address, at most [Config.Over] after the end of the lease, unless the lease is [Config.Short].
//
// There are two exceptions. On a suspended machine the kernel's clock stops too, so the address is removed only
// after the machine resumes. And a process that is frozen between its last look at the clock and the system call
// adds the address when it wakes. It then removes the address at once, and does not announce it.
package vip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/boottime"
)

const (
	// kernelLate is how long the kernel may keep an address after its lifetime has ended. It checks lifetimes
	// only once a second (check_lifetime in net/ipv4/devinet.c, addrconf_verify_rtnl in net/ipv6/addrconf.c).
	kernelLate = time.Second
	// minLife is the shortest lifetime that the kernel accepts.
	minLife = time.Second
	// ShortLease is the lease below which the kernel cannot remove an address before another machine takes over.
	ShortLease = 3 * time.Second
	// lookAgain is the pause before the next try when a floating address could not be added.
	lookAgain = 100 * time.Millisecond
	// refresh is the interval between announcements of a floating address to the network. They are repeated
	// because, after a network split with two masters, some neighbours still have the wrong MAC address.
	refresh = 2 * time.Second
)

// Address is a floating address with the prefix length of its network.
type Address struct {
	Prefix    netip.Prefix
	Interface string
}

func (a Address) String() string { return a.Prefix.String() + "@" + a.Interface }

// Config contains the settings of a Holder.
type Config struct {
	Addresses []Address
	// Until returns the end of the time in which this instance may work as master, on CLOCK_BOOTTIME.
	Until func() time.Duration
	// Over is the longest time that a floating address may stay on this machine after the master's lease has
	// ended.
	Over time.Duration
	// Short is true if the lease is below [ShortLease]. Lifetimes may then last beyond Over.
	Short bool
	// Failed is called when a floating address cannot be added. If later tries fail too, it is not called
	// again.
	Failed func(error)
	Log    zerolog.Logger
}

// errLate means that a floating address was not set or announced, because it may belong to a successor by now.
var errLate = errors.New("too late to use the floating address")

// system is the interface to the operating system's network stack. Tests replace it with a fake.
type system interface {
	// set adds a floating address with a lifetime that begins now. If the address is there already, set
	// only changes its lifetime. It calls late as its last step before that, and returns errLate instead if the
	// result is true.
	set(a Address, life time.Duration, late func() bool) error
	remove(a Address) error
	// announce advertises the floating address on the local network. If probe is true, it only checks whether
	// the address is in use elsewhere, and returns the MAC address of the machine that uses it. If late returns
	// true just before the packet would be sent, announce returns errLate and sends nothing.
	announce(a Address, probe bool, late func() bool) (rival net.HardwareAddr, err error)
}

// Holder keeps the floating addresses on this machine from the call of Hold to that of Release. A nil
// Holder has no addresses.
type Holder struct {
	cfg Config
	sys system
	now func() time.Duration

	mu   sync.Mutex // guards the field hold
	hold *hold      // nil = there are no addresses to keep

	// rivals maps an Address to the hardware address of another machine that answers for it. Each Hold has a new map.
	rivals atomic.Pointer[sync.Map]

	sets    sync.WaitGroup // waits for the goroutine that Hold starts; only that goroutine uses the fields below
	expires time.Duration  // when the kernel will have removed the addresses, unless they are renewed
	next    time.Duration  // when to inform the machines of the network again
	failing bool
}

// hold is the time from one call of Hold to that of Release.
type hold struct {
	stop     context.CancelFunc // ends the goroutines that Hold has started
	released <-chan struct{}
	waiters  chan func() // each is called when the addresses have been set anew, or could not be set
}

// New creates a Holder. It returns an error if this machine cannot have the floating addresses.
func New(cfg Config) (*Holder, error) {
	return &Holder{cfg: cfg, sys: host{map[Address]bool{}}, now: boottime.Now}, check(cfg.Addresses)
}

// Hold adds the floating addresses in the background, and keeps them until Release. It does not block.
func (h *Holder) Hold() {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.hold != nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	waiters := make(chan func())
	h.hold = &hold{stop: stop, released: ctx.Done(), waiters: waiters}
	h.expires, h.next, h.failing = 0, 0, false
	h.sets.Go(func() { h.keep(ctx, waiters) })
	rivals := &sync.Map{}
	h.rivals.Store(rivals)
	for _, a := range h.cfg.Addresses {
		go func() {
			h.Wait() // an interface without an IPv6 address cannot send the query
			h.watch(ctx, a, rivals)
		}()
	}
}

// keep renews the floating addresses until ctx ends.
func (h *Holder) keep(ctx context.Context, waiters <-chan func()) {
	var waiting []func()
	for ctx.Err() == nil {
		pause := h.renew()
		// If none of this is true, too little time was left to add the addresses, and renew will try again.
		if h.expires > 0 || h.failing || h.hasExpired() {
			for _, wake := range waiting {
				wake()
			}
			waiting = nil
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		case wake := <-waiters:
			waiting = append(waiting, wake)
		}
	}
}

// Wait waits until the floating addresses have been set, or could not be set. They are set anew for each call, because
// the keeper removes them when the lease expires, and the lease may have been renewed since.
func (h *Holder) Wait() {
	if h == nil {
		return
	}
	h.mu.Lock()
	hold := h.hold
	h.mu.Unlock()
	if hold == nil {
		return
	}
	done := make(chan struct{})
	select {
	case hold.waiters <- func() { close(done) }:
	case <-hold.released:
	}
	select {
	case <-done:
	case <-hold.released:
	}
}

func (h *Holder) hasExpired() bool { return h.now() >= h.cfg.Until() }

// renew extends the lifetime of the floating addresses, and returns the time until the next renewal. If the lease has
// expired, it removes them instead.
func (h *Holder) renew() time.Duration {
	now := h.now()
	if h.hasExpired() {
		if h.expires > 0 && h.remove() == nil {
			h.expires = 0
		}
		return lookAgain
	}
	life := (h.cfg.Until() + h.cfg.Over - kernelLate - now).Truncate(time.Second)
	// The kernel counts a lifetime from the moment when it is set, and this process can be frozen before that.
	late := func() bool { return h.now()+life > h.cfg.Until()+h.cfg.Over }
	if h.cfg.Short {
		life, late = max(life, minLife), h.hasExpired
	}
	if life < minLife { // the lease is about to end
		return h.untilExpiry(lookAgain)
	}
	var err error
	for _, a := range h.cfg.Addresses {
		err = errors.Join(err, h.sys.set(a, life, late))
	}
	if errors.Is(err, errLate) || late() {
		_ = h.remove()
		return lookAgain
	}
	if err != nil {
		if !h.failing && now >= h.expires {
			h.failing = true
			h.cfg.Failed(err)
		}
		return lookAgain
	}
	h.failing, h.expires = false, now+life+kernelLate
	if now >= h.next {
		for _, a := range h.cfg.Addresses {
			if h.next == 0 {
				h.cfg.Log.Info().Stringer("address", a).Msg("Floating address added")
			}
			_, err := h.sys.announce(a, false, late)
			if errors.Is(err, errLate) {
				return lookAgain
			}
			if err != nil && h.next == 0 {
				h.cfg.Log.Warn().Err(err).Stringer("address", a).Msg("The other machines of the network cannot be informed that the floating address is here")
			}
		}
		h.next = now + refresh
	}
	return h.untilExpiry(min(life/3, max(h.next-now, lookAgain)))
}

// untilExpiry shortens a pause, so that it ends with the lease at the latest.
func (h *Holder) untilExpiry(pause time.Duration) time.Duration {
	return min(pause, max(h.cfg.Until()-h.now(), time.Millisecond))
}

// Release removes the floating addresses from this machine, and returns when they have gone.
func (h *Holder) Release() {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.hold == nil {
		return
	}
	h.hold.stop()
	h.rivals.Store(nil)
	h.sets.Wait()
	h.hold = nil
	if err := h.remove(); err != nil {
		h.cfg.Log.Error().Err(err).Msg("A floating address cannot be removed; waiting until the kernel removes it at the end of its lifetime")
		time.Sleep(h.expires - h.now())
	}
}

func (h *Holder) remove() (err error) {
	for _, a := range h.cfg.Addresses {
		err = errors.Join(err, h.sys.remove(a))
	}
	return err
}

// Remove removes floating addresses that a dead instance has left on this machine.
func Remove(list []Address) error {
	return (&Holder{sys: host{}, cfg: Config{Addresses: list}}).remove()
}

// Cut checks the network interfaces that the floating addresses need. It returns the names of those that are
// missing or have no link, separated by commas, or "" if all work.
func (h *Holder) Cut() string {
	if h == nil {
		return ""
	}
	var names []string
	for _, a := range h.cfg.Addresses {
		if !slices.Contains(names, a.Interface) {
			names = append(names, a.Interface)
		}
	}
	names = slices.DeleteFunc(names, hasCarrier)
	return strings.Join(names, ", ")
}
