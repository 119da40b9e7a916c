package instance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/dbvote"
	"github.com/interlok-ha/interlok-ha/instance/internal/dbwitness"
	"github.com/interlok-ha/interlok-ha/internal/witness/schemes"
	"github.com/interlok-ha/interlok-ha/witness"
)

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

// votingDatabase is what the node needs of a witness database.
type votingDatabase interface {
	// Send passes a heartbeat to the peers and to the database.
	failover.Sender
	// Run passes the database's answers to the election.
	Run(context.Context) error
	Err() error
	Writes() (forgotAt time.Time, rate float64)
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

	n.witness = dbwitness.New(dbwitness.Config{
		Settings: n.settings,
		Self:     n.id,
		Store:    n.cfg.Witness,
		Peers:    n.broadcast,
		Target:   n.target,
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
	return nil
}
