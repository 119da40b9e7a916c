package instance

import (
	"errors"
	"fmt"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/dbvote"
	"github.com/interlok-ha/interlok-ha/instance/internal/dbwitness"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/internal/witness/schemes"
	"github.com/interlok-ha/interlok-ha/witness"
)

// This file wires the extension for witness databases. The rest of the instance uses [votingDatabase].

const witnessKey = "failover.witness"

// OpenWitness is called by the command interlok-ha, and few programs need it. It returns a client for the witness, a
// database that has one vote in elections. The setting failover.witness has its URL. OpenWitness does not connect yet.
// Its errors have the type [config.Faults].
func OpenWitness(s *config.Settings) (store witness.Store, err error) {
	name := s.Cluster
	// Each value of failover.generation has its own row in the database, because its epochs begin at 1 again.
	if s.Generation > 0 {
		name += fmt.Sprint("/", s.Generation)
	}

	if store, err = witness.Open(s.Election.Witness, name); err != nil {
		wrong := err.Error()
		instead := "write " + schemes.URLs()
		if errors.Is(err, witness.ErrNoDriver) {
			instead = schemes.ImportHint()
		}
		if unsafe, ok := errors.AsType[schemes.UnsafeError](err); ok {
			wrong = unsafe.Wrong
			instead = unsafe.Instead
		}
		return nil, config.Faults{{Place: originOf(s, witnessKey), Key: witnessKey, Wrong: wrong, Instead: instead}}
	}
	return store, nil
}

// witnessVoter is the witness's place in a list of voters.
var witnessVoter = dbvote.Node

// openWitness prepares the witness, if one is configured.
func (n *Node) openWitness() error {
	switch {
	case n.cfg.Witness == nil, !n.protocol.Features().Voting:
		return nil
	case n.settings.Election.Quorum == 0:
		return errors.New(
			"failover.witness needs failover.quorum, which is 0: set it to 2 for two instances and a witness")
	}

	database := dbwitness.New(dbwitness.Config{
		Settings: n.settings,
		Self:     n.id,
		Store:    n.cfg.Witness,
		Peers:    n.broadcast,
		Target:   n.target,
		Install:  &n.install,
		Log:      n.cfg.Log,
		View:     func() (election.View, error) { return n.manager.View() }, // The manager is created later.
		Receive:  func(p *heartbeat.Packet) { n.tellElection(election.Received{Packet: p}) },
		Reloads: func() uint64 {
			keys := n.keyring.Snapshot()
			return keys.Reloads + keys.FailedReloads
		},
		NoteMaster: n.history.NoteMaster,
		ReportLoss: n.loss.Set,
	})

	n.witness = queriedDatabase{database}
	return nil
}

// queriedDatabase implements [votingDatabase] with the extension.
type queriedDatabase struct{ *dbwitness.Witness }

func (d queriedDatabase) checks() diagnose.WitnessChecks { return d.Facts() }
