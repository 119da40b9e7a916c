package setup

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/witness/register"
)

// This file has the checks about a witness database.

// splitWitness returns the hosts and the options in the URL of a database. Package url rejects some lists of hosts.
func splitWitness(text string) (hosts []string, options url.Values) {
	_, rest, _ := strings.Cut(text, "://")
	rest, query, _ := strings.Cut(rest, "?")
	options, _ = url.ParseQuery(query) // the driver reports a wrong option

	list, _, _ := strings.Cut(rest[strings.LastIndex(rest, "@")+1:], "/")
	for _, host := range splitList(list) {
		hosts = append(hosts, (&url.URL{Host: host}).Hostname())
	}
	if options.Has("host") {
		hosts = splitList(options.Get("host"))
	}
	return hosts, options
}

// votesShareMachine warns if all servers of the witness database are on the cluster's own machines. The failure of such
// a machine loses two votes at once, its own and the database's.
func (s Site) votesShareMachine(ctx context.Context) []Finding {
	hosts, _ := splitWitness(s.Settings.Election.Witness)
	if len(hosts) == 0 {
		return nil
	}

	machines := s.peerAddresses(ctx)
	for _, a := range s.Settings.Network.Addresses {
		machines = append(machines, a.Prefix.Addr())
	}
	isInside := func(a netip.Addr) bool { return slices.Contains(machines, a) || (!s.Offline && IsOwn(a)) }
	const remedy = "unless that is a proxy, name a database on a third machine in " + keyWitness

	for _, host := range hosts {
		if a, _ := netip.ParseAddr(host); a.IsLoopback() || host == "localhost" || filepath.IsAbs(host) {
			return finding(Risk, remedy+", because all have to use the same one",
				"each machine looks for the witness database on itself")
		}
		if found, _ := Resolve(ctx, s.Settings, host); !slices.ContainsFunc(found, isInside) {
			return nil
		}
	}
	return finding(Risk, remedy, "the witness database at %s is on a machine of the cluster, so two votes die with "+
		"that machine, and the rest may be too few for a master", strings.Join(hosts, ", "))
}

// witnessAnswers warns if the witness database cannot be read from this machine.
func (s Site) witnessAnswers(ctx context.Context) []Finding {
	if s.Settings.Election.Witness == "" || s.Offline {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	store, err := instance.OpenWitness(s.Settings)
	if err == nil {
		_, err = register.Look(ctx, store)
		_ = store.Close()
	}

	if err != nil {
		remedy := s.Target.Sprintf("%s tries again", shell.Interlok("doctor"))
		return finding(Risk, remedy, "the witness database has no vote from here: %v", s.Target.Aim(err))
	}
	return nil
}

// witnessFiles warns of each file of passwords or certificates that the URL of the witness database names, and that is
// missing here or that the instance could not read.
func (s Site) witnessFiles(ctx context.Context) (list []Finding) {
	_, options := splitWitness(s.Settings.Election.Witness)
	for _, name := range []string{"passfile", "ca", "cert", "key", "sslrootcert", "sslcert", "sslkey"} {
		path := options.Get(name)
		if !filepath.IsAbs(path) {
			continue
		}

		_, err := os.Stat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			list = append(list, finding(Risk, "copy it here, because a token carries no files",
				"%s names %s, which this machine lacks", keyWitness, path)...)
		case s.Service != nil && (hiddenPath(s.Service, path) != "" || !MayRead(ctx, s.Service, path)):
			list = append(list, finding(Risk, "keep it in "+SystemDir+", and give it to the user "+s.Service["User"],
				"%s names %s, which %s cannot read", keyWitness, path, s.Service["Id"])...)
		}
	}
	return list
}
