package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/systemd"
	"github.com/interlok-ha/interlok-ha/config"
)

// A master of release 0.2.0 or earlier does not stop a unit that its own settings lack, and still hands over to a slave
// that lists the unit. A new unit could then run twice. So no unit may be added while an instance of such a release can
// become master.

// checkUpgraded returns an error if units are added to a running cluster in which a candidate runs 0.2.0 or earlier.
func checkUpgraded(ctx context.Context, s *config.Settings, added []systemd.Member) error {
	if len(added) == 0 || s.Cluster == "" {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	found, _ := instancesWith(systemSockets, s) // a machine is usually prepared before its instance runs
	for _, f := range found {
		if status, err := admin.NewClient(f.Path).Status(ctx); err == nil {
			return refuseMixedReleases(status, added)
		}
	}
	return nil
}

// refuseMixedReleases returns an error if a unit is added while the status shows a candidate that runs 0.2.0 or
// earlier. A unit that this instance already lists may always be prepared again.
func refuseMixedReleases(s admin.Status, added []systemd.Member) error {
	i := slices.IndexFunc(added, func(m systemd.Member) bool {
		return s.Workload == nil || !slices.Contains(s.Workload.Command, m.Root)
	})

	var old []string
	self := admin.Peer{Name: s.Instance.Name, Version: s.Instance.Version, Candidate: s.Instance.Candidate}
	for _, p := range append([]admin.Peer{self}, s.Peers...) {
		isOld := strings.HasPrefix(p.Version, "0.1.") || strings.HasPrefix(p.Version, "0.2.")
		if isOld && (p.Candidate == nil || *p.Candidate) {
			old = append(old, p.Name)
		}
	}

	if i < 0 || len(old) == 0 {
		return nil
	}
	return cli.UsageError("refused: "+added[i].Root+
		" could run twice or be killed, because an earlier release runs on "+
		strings.Join(old, ", ")+"; nothing was changed",
		"upgrade and restart the instance there with its present failover.workload.unit, then run this again")
}
