package instance

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/events"
	"github.com/interlok-ha/interlok-ha/instance/internal/history"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// nameAndDirOf returns the name and the state directory that the settings give to an instance, and whether each is a
// default.
func nameAndDirOf(s *config.Settings) failover.Named {
	return failover.Named{
		Dir:    s.StateDir,
		Name:   s.Name,
		ByHost: originOf(s, "failover.name") == "default",
		Chosen: originOf(s, "failover.state.dir") != "default",
		Listed: len(s.Election.Voters) > 0,

		ClusterID: s.ClusterID,
	}
}

// openStore opens the state directory and makes sure that no other instance on this machine has the same name. If the
// host was renamed, it finds the directory under the old name. It also loads what else the directory stores: the
// members, the history, and the records of lost entries.
func (n *Node) openStore() (saved election.State, err error) {
	s := n.settings
	log := n.cfg.Log
	named := nameAndDirOf(s)
	var from failover.Origin

	slow := time.AfterFunc(time.Second, func() {
		log.Info().Str("dir", s.StateDir).Stringer("lease", s.Down()).
			Msg("Still opening the state directory; if another process has locked it or one beside it, " +
				"this takes up to one lease")
	})
	n.store, saved, from, err = named.Open(s.Down()) // waits while the command of a killed instance is still ending
	slow.Stop()

	n.voterName = from.Node
	n.dirOrigin = dirOrigin{named: named, inherited: from.From != "", hadPeers: !saved.Solo}
	n.lacksName = s.Election.Quorum > 0 && s.ClusterID == "" && named.IsUnnamedContainer()
	if n.lacksName {
		log.Warn().Msg("No failover.name: " + diagnose.UnnamedText(s.Name))
	}

	switch {
	case from.From != "":
		log.Info().Str("from", from.From).Str("dir", s.StateDir).
			Msg("This host was renamed; using the state that is saved under its old name")
	case from.Unused != nil:
		log.Warn().AnErr("reason", from.Unused).Str("dir", s.StateDir).
			Msg("Starting with an empty state directory beside another one; only if that has the latest state of " +
				"this instance, stop the instance and move it in place of the empty one")
	}

	// If another process has locked the directory, go on to find out which advice fits.
	if err != nil && !errors.Is(err, failover.ErrRunning) {
		return saved, err
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	// The request succeeds only if an instance with this name runs already.
	other, statusErr := adminclient.New(n.cfg.SocketPath).Status(ctx)
	switch {
	case err != nil && statusErr != nil && named.Chosen:
		return saved, fmt.Errorf(
			"the state directory %s is in use: another instance has the same failover.state.dir, or %s %w", s.StateDir,
			s.Name, err)
	case err != nil && s.ClusterID != "":
		return saved, fmt.Errorf("an instance with the state directory %s %w; a second one needs its own name and "+
			"failover.state.dir", s.StateDir, err)
	case err != nil:
		return saved, fmt.Errorf("%s %w; choose another with --name", s.Name, err)
	case statusErr == nil: // an instance with this name runs, with another state directory
		return saved, fmt.Errorf("%s %w (pid %d); choose another with --name", s.Name, failover.ErrRunning,
			other.Instance.PID)
	}

	n.openMembers()
	n.peerReports = n.newPeerReports()
	n.history = history.Open(history.Config{
		Dir:        s.StateDir,
		Name:       s.Name,
		ID:         n.id,
		Interval:   s.Every(),
		Lease:      s.Down(),
		EpochsGrow: s.Election.Quorum > 0,
		Work:       func() *admin.Workload { return n.work.Status() },
		View:       n.electionView,

		StoppedOnPurpose: func() bool { return n.command.StoppedOnPurpose() },
		DeclaredFailure:  func() bool { return n.command != nil && n.command.StartFailure() != "" },

		Status: n.Status,
		Ask:    n.askHistories,
	})

	n.loss = events.OpenLossRecord(filepath.Join(s.StateDir, "lost"))
	n.leftBehind = events.OpenLossRecord(filepath.Join(s.StateDir, "left"))

	saved.OwnTerm = n.history.OwnTerm()
	n.history.Started(n.cfg.Version, s.Show())

	if saved.Unsure {
		log.Warn().Str("dir", s.StateDir).Msg("The saved state cannot be read; going on without it")
	}
	if saved.Drained {
		log.Warn().Msgf("Drained: this instance does not become master until `%s`",
			n.target.Print(shell.Interlok("resume")))
	}
	return saved, nil
}
