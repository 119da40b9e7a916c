package config

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// Shared is called by the command interlok-ha and the instance, and programs do not need it. It returns the settings
// that have to be the same on all instances, each in a canonical spelling. The result contains no secret, and fits into
// a datagram. An instance that never becomes master leaves out the settings of the service.
func (s *Settings) Shared() map[string]string {
	list := func(items []string) string {
		text := strings.Join(slices.Sorted(slices.Values(items)), ";")
		if len(text) > 120 {
			return fmt.Sprintf("%d items with the checksum %.4x", len(items), sha256.Sum256([]byte(text)))
		}
		return text
	}

	scheme, _, _ := strings.Cut(s.Election.Witness, ":") // the rest may have a password
	shared := map[string]string{
		"failover.cluster":            s.Cluster,
		"failover.cluster.generation": fmt.Sprint(s.Generation),
		"failover.delay":              s.Election.Delay.String(),
		"failover.retries":            fmt.Sprint(s.Election.Retries),
		"failover.quorum":             fmt.Sprint(s.Election.Quorum),
		"failover.voters":             list(s.Election.Voters),
		"failover.witness":            scheme,
	}

	if s.Cache.Copy {
		shared[cacheCommit] = string(s.Cache.Commit)
	}

	if s.Election.Candidate {
		var addresses []string
		for _, a := range s.Network.Addresses {
			addresses = append(addresses, a.Prefix.String()) // the interface may have another name on each machine
		}
		shared["failover.address"] = list(addresses)
		shared["failover.workload.unit"] = list(s.Units)
		shared["failover.failback"] = s.Failback.String()
	}
	return shared
}
