package instance

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/dbvote"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
	"github.com/interlok-ha/interlok-ha/internal/witness/backoff"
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

// witnessSender wraps a failover.Sender so that the witness, a database that votes in elections, takes part.
// Sending a heartbeat only wakes the goroutine that queries the database, so the election never waits for a
// query.
type witnessSender struct {
	failover.Sender
	store        witness.Store
	target       shell.Target  // the cluster on which the commands in errors act
	registerFile string        // path of a file with the id of the witness's row in the database
	sent         chan struct{} // receives a value each time a heartbeat was sent

	mu       sync.Mutex // guards the fields below
	voter    *dbvote.Voter
	reported dbvote.Forgetting // counts of writes that the database had forgotten at the last check
	forgotAt time.Time         // when the database was last seen to have forgotten writes
	streak   writeStreak
}

// openWitness prepares the witness, if one is configured.
func (n *Node) openWitness() error {
	e := n.settings.Election
	switch {
	case n.cfg.Witness == nil, !n.protocol.Features().Voting:
		return nil
	case e.Quorum == 0:
		return errors.New(
			"failover.witness needs failover.quorum, which is 0: set it to 2 for two instances and a witness")
	}

	for _, warning := range schemes.Warnings(n.cfg.Witness) {
		n.cfg.Log.Warn().Msg("failover.witness: " + warning)
	}

	w := &witnessSender{
		Sender:       n.broadcast,
		store:        n.cfg.Witness,
		target:       n.target,
		registerFile: filepath.Join(n.settings.StateDir, "witness"),
		sent:         make(chan struct{}, 1),
		streak:       writeStreak{lease: n.settings.Down()},
	}

	// The file remembers the id of the witness's row in the database from the last run. If it is missing, other
	// instances have to confirm that id.
	register, _, _ := smallfile.Read(w.registerFile)
	w.voter = dbvote.NewVoter(dbvote.Config{
		Self:     n.id,
		Delay:    e.Delay,
		Retries:  e.Retries,
		Quorum:   uint8(e.Quorum),
		Register: strings.TrimSpace(string(register)),
	})

	n.witness = w
	return nil
}

// Send sends a heartbeat to all peers, and passes it on to the witness.
func (w *witnessSender) Send(p *heartbeat.Packet) error {
	err := w.Sender.Send(p)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.voter.Sent(p)
	select {
	case w.sent <- struct{}{}:
	default:
	}

	if w.voter.Err() == nil {
		return nil // the witness receives the heartbeats, so it is no error if no peer does
	}
	return err
}

// err returns why the witness has no vote. It returns nil if the witness has a vote or none is configured.
func (w *witnessSender) err() error {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.target.Aim(w.voter.Err())
}

// runWitness sends requests to the witness's database, one at a time. It passes each answer to the election
// in the form of a heartbeat, as if the witness were an instance.
func (n *Node) runWitness(ctx context.Context) error {
	w := n.witness
	defer func() { _ = w.store.Close() }()

	var demand witnessDemand
	for ctx.Err() == nil {
		view, err := n.manager.View()
		if err != nil {
			return nil // the election has ended
		}

		w.mu.Lock()
		for _, p := range view.Peers {
			// Leave out silent peers, and the witness, which has no address.
			if p.Addr.IsValid() && p.Age < n.settings.Down() {
				w.voter.Hears(now()-p.Age, p.ID, p.Name)
			}
		}
		call, at := w.voter.Next(now())
		w.mu.Unlock()

		if wait := at - now(); wait > 0 {
			select {
			case <-w.sent:
			case <-time.After(wait):
			case <-ctx.Done():
			}
			continue
		}

		keys := n.keyring.Snapshot()
		wanted := demand.update(n.settings, view, keys.Reloads+keys.FailedReloads)
		answer := w.query(backoff.WithDemand(ctx, wanted), call)

		w.mu.Lock()
		master, name, epoch := w.voter.Master()
		w.mu.Unlock()
		// The database names the last master. Record that master before the election gets the vote, so that this
		// instance fences it if the vote makes this instance master.
		n.history.NoteMaster(master, name, epoch)

		n.reportForgetting()
		if answer != nil {
			n.tellElection(election.Received{Packet: answer})
		}
	}
	return nil
}

// reportForgetting logs a warning if the witness's database has forgotten writes since the last call, as after a
// restore. If this instance has taken over because of that, it also records a loss of entries.
func (n *Node) reportForgetting() {
	w := n.witness
	w.mu.Lock()
	before := w.reported
	seen := w.voter.Forgetting()
	w.reported = seen
	if seen.Times > before.Times {
		w.forgotAt = time.Now()
	}
	w.mu.Unlock()

	if seen.Times > before.Times {
		n.cfg.Log.Warn().
			Msg("The witness's database has forgotten writes, as after a restore or an asynchronous failover")
	}
	if seen.Takeovers > before.Takeovers {
		n.loss.Set(n.target.Sprintf("the witness's database has forgotten that the previous master continued alone, "+
			"so this instance took over at %s without the entries that were committed meanwhile; "+
			"start that machine, and %s lists them",
			time.Now().Format(time.DateTime), shell.Interlok("cache ls --orphans")))
	}
}

// lastForgot returns when the database was last seen to have forgotten writes, or the zero time.
func (w *witnessSender) lastForgot() time.Time {
	if w == nil {
		return time.Time{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.forgotAt
}

// query sends one request to the witness's database. The election treats the witness like a peer, so the answer
// is returned as a heartbeat packet. The result is nil if the witness cannot vote now.
func (w *witnessSender) query(ctx context.Context, call dbvote.Call) *heartbeat.Packet {
	ctx, cancel := context.WithTimeout(ctx, w.voter.Patience())
	defer cancel()
	st, err := call.Do(ctx, w.store)

	w.mu.Lock()
	register := w.voter.Register()
	answer := w.voter.Answered(now(), call, st, err)
	id := w.voter.Register()
	if err == nil {
		w.streak.note(time.Now(), st)
	}
	w.mu.Unlock()

	// Store a new id of the witness's row for the next start.
	if id != register {
		_ = workload.WriteTokenFile(w.registerFile, id)
	}
	return answer
}
