// Package vip keeps floating addresses on the machine of the master, and on no other machine. Start with
// [New].
//
// Each address is added with a lifetime of a few seconds, which the master keeps renewing. So the kernel
// removes the address even if the instance is killed or frozen, at most [Config.Over] after the master's
// lease has ended.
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

	mu    sync.Mutex         // guards the fields stop and there
	stop  context.CancelFunc // ends the goroutines that Hold has started; nil = there are no addresses to keep
	there chan struct{}      // closed when the addresses have been added, or could not be added

	// rivals maps an Address to the hardware address of another machine that answers for it. Each Hold has a new map.
	rivals atomic.Pointer[sync.Map]

	sets    sync.WaitGroup // waits for the goroutine that Hold starts; only that goroutine uses the fields below
	expires time.Duration  // when the kernel will have removed the addresses, unless they are renewed
	next    time.Duration  // when to inform the machines of the network again
	failing bool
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
	if h.stop != nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	there := make(chan struct{})
	h.stop, h.there, h.expires, h.next, h.failing = stop, there, 0, 0, false
	h.sets.Go(func() {
		ready := sync.OnceFunc(func() { close(there) })
		defer ready()
		for ctx.Err() == nil {
			pause := h.renew()
			if h.expires > 0 || h.failing || h.now() >= h.cfg.Until() { // if none of this is true, too little time was left to add the addresses, and renew will try again later
				ready()
			}
			select {
			case <-ctx.Done():
			case <-time.After(pause):
			}
		}
	})
	rivals := &sync.Map{}
	h.rivals.Store(rivals)
	for _, a := range h.cfg.Addresses {
		go func() {
			<-there // wait for the address, because an interface without one cannot send the query
			h.watch(ctx, a, rivals)
		}()
	}
}

// Wait waits until the floating addresses have been added, or could not be added.
func (h *Holder) Wait() {
	if h != nil {
		h.mu.Lock()
		there := h.there
		h.mu.Unlock()
		<-there
	}
}

// renew extends the lifetime of the floating addresses, and returns the time until the next renewal.
func (h *Holder) renew() time.Duration {
	now := h.now()
	life := (h.cfg.Until() + h.cfg.Over - kernelLate - now).Truncate(time.Second)
	if life <= 0 { // let the addresses expire, because the right to work has ended or is about to end
		return lookAgain
	}
	// The kernel counts a lifetime from the moment when it is set, and this process can be frozen before that.
	late := func() bool { return h.now()+life > h.cfg.Until()+h.cfg.Over }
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
	return min(life/3, max(h.next-now, lookAgain))
}

// Release removes the floating addresses from this machine, and returns when they have gone.
func (h *Holder) Release() {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stop == nil {
		return
	}
	h.stop()
	h.rivals.Store(nil)
	h.sets.Wait()
	h.stop = nil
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
		ifi, err := net.InterfaceByName(a.Interface)
		if (err != nil || ifi.Flags&net.FlagRunning == 0) && !slices.Contains(names, a.Interface) {
			names = append(names, a.Interface)
		}
	}
	return strings.Join(names, ", ")
}
