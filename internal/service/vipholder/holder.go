// Package vipholder keeps floating addresses on the machine of the master, and on no other machine. Start with
// [New].
//
// When the master's lease ends, the [Holder] removes the addresses. If the instance is dead or frozen, its keeper, a
// helper process, calls [Remove]. In case the keeper is dead or frozen too, each address has a lifetime, which the
// master keeps renewing. The kernel then removes the address, at most [Config.Over] after the end of the lease, unless
// the lease is [Config.Short].
//
// There are two exceptions. On a suspended machine the kernel's clock stops too, so the address is removed only
// after the machine resumes. And a process that is frozen between its last look at the clock and the system call
// adds addresses when it wakes. It then removes them at once, and does not announce them.
//
// [Holder.Watch] finds out who answers for the addresses on the network. A master looks for another machine that
// answers, a [Rival]. A slave looks for addresses at which the master does not answer, a [Silence].
package vipholder

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

const (
	// kernelExpiryDelay is how long the kernel may keep an address after its lifetime has ended. It checks lifetimes
	// only once a second (check_lifetime in net/ipv4/devinet.c, addrconf_verify_rtnl in net/ipv6/addrconf.c).
	kernelExpiryDelay = time.Second
	// minLife is the shortest lifetime that the kernel accepts.
	minLife = time.Second
	// ShortLease is the lease below which the kernel cannot remove an address before another machine takes over.
	ShortLease = 3 * time.Second
	// retryPause is the pause before the next try when a floating address could not be added.
	retryPause = 100 * time.Millisecond
	// announceInterval is the interval between announcements of a floating address to the network. They are repeated
	// because, after a network split with two masters, some neighbours still have the wrong MAC address.
	announceInterval = 2 * time.Second
)

// Config contains the settings of a Holder.
type Config struct {
	Addresses []vip.Address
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
	// Master returns the name of the other instance that has to have the addresses now, or "" if there is none. It
	// also returns how long ago the last heartbeat of that instance arrived.
	Master func() (name string, age time.Duration)
	Log    zerolog.Logger
}

// errLate means that a floating address was not set or announced, because it may belong to a successor by now.
var errLate = errors.New("too late to use the floating address")

// system is the interface to the operating system's network stack. Tests replace it with a fake. Its methods work on
// lists, because a socket or a lookup for each address would take longer than the addresses live.
type system interface {
	// set adds floating addresses with a lifetime that begins now, or changes the lifetime of those that are there. It
	// calls late just before each system call, and returns errLate if the result is true. It returns the addresses that
	// it has set, which leaves out those that their interface cannot have.
	set(list []vip.Address, life time.Duration, late func() bool) ([]vip.Address, error)
	remove(list []vip.Address) error
	// announce advertises floating addresses on the local network. If late returns true just before a packet would be
	// sent, announce returns errLate and sends no more.
	announce(list []vip.Address, late func() bool) error
	// probe sends a query for each address, calls wait, and returns what other machines have sent meanwhile.
	probe(list []vip.Address, wait func()) (traffic, error)
}

// Holder keeps the floating addresses on this machine from the call of Hold to that of Release.
type Holder struct {
	cfg Config
	sys system
	now func() time.Duration

	mu   sync.Mutex           // mu is locked while Hold or Release runs.
	hold atomic.Pointer[hold] // hold is nil if there are no addresses to keep.

	found      atomic.Pointer[findings] // found is the latest result of Watch.
	announcing atomic.Bool              // announcing is true while an announcement is being sent.
	workers    sync.WaitGroup           // workers counts the goroutines that renew and announce the addresses.

	// Only the goroutine that renews the addresses uses the fields below.

	// expires is when the kernel will have removed the addresses, unless they are renewed.
	expires          time.Duration
	nextAnnouncement time.Duration // nextAnnouncement is when the addresses are announced again.
	failing          bool          // failing is true if Config.Failed was called, and no renewal has succeeded since.
}

// hold is the state of one period from a call of Hold to the call of Release.
type hold struct {
	stop     context.CancelFunc // ends the goroutines that Hold has started
	released <-chan struct{}
	// waiters receives functions, each of which is called when the addresses have been set anew, or could not be set.
	waiters chan func()
}

// New creates a Holder. It returns an error if this machine cannot have the floating addresses.
func New(cfg Config) (*Holder, error) {
	return &Holder{cfg: cfg, sys: host{map[vip.Address]bool{}}, now: boottime.Now}, check(cfg.Addresses)
}

// Hold adds the floating addresses in the background, and keeps them until Release. It does not block.
func (h *Holder) Hold() {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.hold.Load() != nil {
		return
	}

	ctx, stop := context.WithCancel(context.Background())
	waiters := make(chan func())
	h.hold.Store(&hold{stop: stop, released: ctx.Done(), waiters: waiters})

	h.expires = 0
	h.nextAnnouncement = 0
	h.failing = false
	h.workers.Go(func() { h.keepRenewing(ctx, waiters) })
}

// keepRenewing renews the floating addresses until ctx ends. A function that arrives on waiters causes a renewal at
// once, and is called when that has succeeded or failed.
func (h *Holder) keepRenewing(ctx context.Context, waiters <-chan func()) {
	var waiting []func()
	for ctx.Err() == nil {
		pause := h.renew(ctx)
		// Wake the waiters if the addresses are set, adding them has failed, or the lease has expired. Otherwise too
		// little time was left to add them, and renew will try again.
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
	hold := h.hold.Load()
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
func (h *Holder) renew(ctx context.Context) time.Duration {
	now := h.now()
	if h.hasExpired() {
		if h.expires > 0 && h.remove() == nil {
			h.expires = 0
		}
		return retryPause
	}

	// Choose the lifetime so that the kernel removes the addresses at most Config.Over after the lease, even if this
	// process dies. The kernel counts in whole seconds.
	life := (h.cfg.Until() + h.cfg.Over - kernelExpiryDelay - now).Truncate(time.Second)
	// The kernel counts a lifetime from the moment when it is set, and this process can be frozen before that.
	late := func() bool { return h.now()+life > h.cfg.Until()+h.cfg.Over }
	if h.cfg.Short {
		life = max(life, minLife)
		late = h.hasExpired
	}
	if life < minLife { // the lease is about to end
		return h.untilExpiry(retryPause)
	}

	held, err := h.sys.set(h.cfg.Addresses, life, late)
	if errors.Is(err, errLate) || late() {
		_ = h.remove()
		return retryPause
	}

	// Report a failure only once, and only when the addresses from the last renewal have expired.
	if err != nil {
		if !h.failing && now >= h.expires {
			h.failing = true
			h.cfg.Failed(err)
		}
		return retryPause
	}

	h.failing = false
	h.expires = now + life + kernelExpiryDelay
	if now >= h.nextAnnouncement {
		h.announce(held, h.nextAnnouncement == 0, func() bool { return ctx.Err() != nil || late() })
		h.nextAnnouncement = now + announceInterval
	}

	// Renew again after a third of the lifetime, or for the next announcement. The pause counts from the start of this
	// renewal, because the lifetime of the first address does.
	return h.untilExpiry(max(min(now+life/3, h.nextAnnouncement)-h.now(), retryPause))
}

// announce starts an announcement of the addresses, unless the previous one still runs. It has a goroutine of its own,
// because hundreds of packets would delay the next renewal. The first announcement of a master is logged.
func (h *Holder) announce(held []vip.Address, isFirst bool, late func() bool) {
	if h.announcing.Swap(true) {
		return
	}

	h.workers.Go(func() {
		defer h.announcing.Store(false)
		err := h.sys.announce(held, late)
		if !isFirst {
			return
		}

		for _, a := range held {
			h.cfg.Log.Info().Stringer("address", a).Msg("Floating address added")
		}
		if err != nil && !errors.Is(err, errLate) {
			h.cfg.Log.Warn().Err(err).
				Msg("The other machines of the network cannot be informed that the floating address is here")
		}
	})
}

// untilExpiry shortens a pause, so that it ends with the lease at the latest.
func (h *Holder) untilExpiry(pause time.Duration) time.Duration {
	return min(pause, max(h.cfg.Until()-h.now(), time.Millisecond))
}

// Release removes the floating addresses from this machine, and returns when they have gone.
func (h *Holder) Release() {
	h.mu.Lock()
	defer h.mu.Unlock()

	hold := h.hold.Swap(nil)
	if hold == nil {
		return
	}

	hold.stop()
	h.workers.Wait()
	if err := h.remove(); err != nil {
		h.cfg.Log.Error().Err(err).
			Msg("A floating address cannot be removed; " +
				"waiting until the kernel removes it at the end of its lifetime")
		time.Sleep(h.expires - h.now())
	}
}

func (h *Holder) remove() error { return h.sys.remove(h.cfg.Addresses) }

// Remove removes floating addresses that a dead instance has left on this machine.
func Remove(list []vip.Address) error {
	if len(list) == 0 {
		return nil
	}
	return host{}.remove(list)
}

// Unfit calls the function [Unfit] for the addresses of h.
func (h *Holder) Unfit() string { return Unfit(h.cfg.Addresses) }
