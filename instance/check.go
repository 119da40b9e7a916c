package instance

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/endpoint"
	"github.com/interlok-ha/interlok-ha/instance/internal/protocol"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminserver"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/network/mcast"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
	"github.com/interlok-ha/interlok-ha/internal/setting"
)

// startCheck finds out whether this machine lacks something that the setting with the key needs. It must leave a
// running instance undisturbed, so it binds no port of the settings.
type startCheck struct {
	key string
	run func() error
}

// startChecks returns the checks without which an instance does not start. New runs them, and so do `config check`,
// `doctor`, `init` and `join` through CheckHere.
func startChecks(s *config.Settings) (list []startCheck) {
	for _, p := range programsOf(s) {
		list = append(list, startCheck{p.key, workload.Config{Command: p.command}.Check})
	}

	return append(list,
		startCheck{"failover.interface", func() error { return checkInterfaces(s) }},
		startCheck{cacheBindSetting, func() error { return checkCacheBind(s) }},
		startCheck{"failover.cache.advertise", func() error { return checkAdvertisedHost(s) }},
		startCheck{"failover.admin.listen", func() error { return adminserver.CheckTCP(tcpOf(s)) }},
	)
}

// program is a command line in the setting with the key.
type program struct {
	key     string
	command []string
}

// programsOf returns the programs that the settings name.
func programsOf(s *config.Settings) []program {
	return slices.DeleteFunc([]program{
		{"failover.health.command", s.Health.Command},
		{"failover.notify.command", s.Notify},
		{"failover.fence.command", s.Fence},
	}, func(p program) bool { return len(p.command) == 0 })
}

// protocolOf returns the protocol that the settings select. It has no sockets yet.
func protocolOf(s *config.Settings) protocol.Protocol {
	return protocol.New(protocol.Config{Settings: s, Target: shell.TargetOf(s.Cluster, s.File())})
}

// chosenInterface is what this machine has for one name in failover.interface.
type chosenInterface struct {
	mcast.Interface
	err error
}

// chooseInterfaces looks up the interfaces that the settings name for heartbeats. It disregards the addresses in never.
func chooseInterfaces(s *config.Settings, never ...netip.Addr) (list []chosenInterface) {
	group, port := protocolOf(s).Group()
	usesTCP := s.Design == config.Design33 && s.Ping.Mode == config.SocketTCP
	if !group.IsValid() || usesTCP || s.Network.Interface == "" {
		return nil
	}

	for _, name := range mcast.Names(s.Network.Interface) {
		found, err := mcast.Choose(group, port, name, never...)
		list = append(list, chosenInterface{found, err})
	}
	return list
}

// checkInterfaces returns an error if the settings name interfaces, and none of them can be used. A floating address
// counts here, because the check of failover.address has the better message for a machine that owns it.
func checkInterfaces(s *config.Settings) (err error) {
	for _, chosen := range chooseInterfaces(s) {
		if chosen.err == nil {
			return nil
		}
		err = errors.Join(err, chosen.err)
	}
	return err
}

// checkCacheBind returns an error if the cache cannot listen at the address that the settings name.
func checkCacheBind(s *config.Settings) error {
	at, err := cacheHost(s)
	if err != nil || !at.IsValid() || at.IsUnspecified() {
		return err
	}

	// Only the kernel knows, because ip_nonlocal_bind permits addresses that the machine does not have.
	l, err := net.Listen("tcp", netip.AddrPortFrom(at, 0).String())
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return fmt.Errorf("this machine does not have the address %v: %w; choose another with %s",
			at, syscall.EADDRNOTAVAIL, cacheBindSetting)
	}
	if err == nil {
		_ = l.Close()
	}
	return nil
}

// checkAdvertisedHost returns an error if the host that the cache is to advertise has no address.
func checkAdvertisedHost(s *config.Settings) error {
	if s.Cache.Advertise.Host == "" {
		return nil
	}

	if _, err := endpoint.Lookup(context.Background(), s.Cache.Advertise.Host, "ip"); err != nil {
		return fmt.Errorf("%w; %s", err, advertiseRemedy)
	}
	return nil
}

// CheckHere is called by the command interlok-ha, and few programs need it. It returns warnings about valid settings
// that would fail on this machine, and marks those because of which [New] would. It also warns if this instance has so
// many votes that a second one with the same settings could not vote.
func CheckHere(s *config.Settings) (warnings []setting.Warning) {
	for _, c := range startChecks(s) {
		err := c.run()
		if err == nil {
			continue
		}

		refusal := setting.Refusal(c.key, err)
		refusal.Place = originOf(s, c.key)
		if e, ok := errors.AsType[*admin.Error](err); ok && e.Mend != "" {
			refusal.Text += "; " + e.Mend
		}
		warnings = append(warnings, refusal)
	}

	warn := func(when bool, key, text string, args ...any) {
		if when {
			warning := setting.Warning{Place: originOf(s, key), Key: key, Text: fmt.Sprintf(text, args...)}
			warnings = append(warnings, warning)
		}
	}

	for _, p := range programsOf(s) {
		err := workload.CheckInterpreter(p.command[0])
		warn(err != nil, p.key, "on this machine every call would fail: %v", err)
	}

	interfaces := chooseInterfaces(s, endpoint.Floating(s)...)
	hasInterface := checkInterfaces(s) == nil
	for _, chosen := range interfaces {
		warn(chosen.err != nil && hasInterface, "failover.interface",
			"on this machine run would do without it: %v", chosen.err)

		other, elsewhere := mcast.Towards(endpoint.Peers(s), chosen.Addr, endpoint.Floating(s)...)
		warn(hasInterface && elsewhere && len(interfaces) == 1, "failover.interface",
			"the instance would listen at %v, but failover.peers leads to %v on %s; remove failover.interface",
			chosen.Addr, other.Addr, other.Name)
	}

	loopback := unreachableCache(s)
	warn(loopback.IsValid(), cacheBindSetting,
		"the cache would listen at %v, which the peers on other machines cannot reach; remove that address", loopback)

	// With failover.quorum = q, the cluster has 2q-1 votes in all. If this instance has more than half of them, too few
	// are left for a second instance with the same settings.
	e := s.Election
	key := "failover.votes"
	votes := "votes"
	if e.Quorum == 1 {
		key = "failover.quorum"
		votes = "vote"
	}

	total := 2*e.Quorum - 1
	hasMostVotes := e.Quorum > 0 && 2*e.Votes > total && e.Votes <= total
	votesWithOthers := len(e.Voters) == 0 || (len(e.Voters) > 1 && slices.Contains(e.Voters, s.Name))
	warn(protocolOf(s).Features().Voting && hasMostVotes && votesWithOthers, key,
		"failover.quorum=%d allows %d %s in all: where a second instance has %d too, "+
			"the one that starts last does not vote",
		e.Quorum, total, votes, e.Votes)
	return warnings
}
