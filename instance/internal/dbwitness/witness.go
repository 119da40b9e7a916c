// Package dbwitness lets a database vote in the elections of an instance. It sends the requests that package dbvote
// asks for, passes the answers to the election, and reports what is wrong with the database.
package dbwitness

import (
	"context"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/dbvote"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
	"github.com/interlok-ha/interlok-ha/internal/witness/backoff"
	"github.com/interlok-ha/interlok-ha/internal/witness/schemes"
	"github.com/interlok-ha/interlok-ha/witness"
)

// Config is what a [Witness] needs.
type Config struct {
	Settings *config.Settings
	Self     heartbeat.InstanceID
	Store    witness.Store         // Store is the database. [Witness.Run] closes it.
	Peers    failover.Sender       // Peers sends a heartbeat to the other instances.
	Target   shell.Target          // Target is the cluster on which the commands in errors act.
	Install  *finding.Installation // Install says where advised settings are changed.
	Log      zerolog.Logger

	// View returns the state of the election, or an error once the election has ended.
	View func() (election.View, error)
	// Receive passes an answer of the database to the election.
	Receive func(*heartbeat.Packet)
	// Reloads returns how often the instance was reloaded. A reload ends the pause after failed logins.
	Reloads func() uint64
	// NoteMaster records the last master that the database names.
	NoteMaster func(id heartbeat.InstanceID, name string, epoch uint64)
	// ReportLoss raises the alarm that committed entries were lost. text explains that to the operator.
	ReportLoss func(text string)
}

// Witness is a [failover.Sender] that also passes each heartbeat to a database. Sending only wakes the goroutine that
// queries the database, so the election never waits for a query.
type Witness struct {
	failover.Sender // This is Config.Peers. Only Send is replaced.

	cfg          Config
	registerFile string        // This file has the id of the witness's row in the database.
	sent         chan struct{} // sent receives a value each time a heartbeat was sent.

	mu       sync.Mutex // mu guards the fields below.
	voter    *dbvote.Voter
	reported dbvote.Forgetting // reported counts the writes that the database had forgotten at the last check.
	forgotAt time.Time         // forgotAt is when the database was last seen to have forgotten writes.
	streak   writeStreak
}

// New returns a witness that has not connected yet.
func New(cfg Config) *Witness {
	for _, warning := range schemes.Warnings(cfg.Store) {
		cfg.Log.Warn().Msg("failover.witness: " + warning)
	}

	s := cfg.Settings
	w := &Witness{
		Sender:       cfg.Peers,
		cfg:          cfg,
		registerFile: filepath.Join(s.StateDir, "witness"),
		sent:         make(chan struct{}, 1),
		streak:       writeStreak{lease: s.Down()},
	}

	// If the file of the last run is missing, other instances have to confirm the id of the row.
	register, _, _ := smallfile.Read(w.registerFile)
	w.voter = dbvote.NewVoter(dbvote.Config{
		Self:     cfg.Self,
		Delay:    s.Election.Delay,
		Retries:  s.Election.Retries,
		Quorum:   uint8(s.Election.Quorum),
		Register: strings.TrimSpace(string(register)),
	})
	return w
}

// Send sends a heartbeat to all peers, and passes it on to the witness.
func (w *Witness) Send(p *heartbeat.Packet) error {
	err := w.Sender.Send(p)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.voter.Sent(p)
	select {
	case w.sent <- struct{}{}:
	default:
	}

	if w.voter.Err() == nil {
		return nil // The witness receives the heartbeats, so it is no error if no peer does.
	}
	return err
}

// Run sends requests to the database, one at a time. It passes each answer to the election in the form of a heartbeat,
// as if the witness were an instance.
func (w *Witness) Run(ctx context.Context) error {
	defer func() { _ = w.cfg.Store.Close() }()

	var urgency demand
	for ctx.Err() == nil {
		view, err := w.cfg.View()
		if err != nil {
			return nil // The election has ended.
		}

		call, at := w.nextCall(view)
		if wait := at - boottime.Now(); wait > 0 {
			select {
			case <-w.sent:
			case <-time.After(wait):
			case <-ctx.Done():
			}
			continue
		}

		wanted := urgency.update(w.cfg.Settings, view, w.cfg.Reloads())
		answer := w.query(backoff.WithDemand(ctx, wanted), call)

		// The database names the last master. Record that master before the election gets the vote, so that this
		// instance fences it if the vote makes this instance master.
		w.mu.Lock()
		master, name, epoch := w.voter.Master()
		w.mu.Unlock()
		w.cfg.NoteMaster(master, name, epoch)

		w.reportForgetting()
		if answer != nil {
			w.cfg.Receive(answer)
		}
	}
	return nil
}

// nextCall returns the next request to the database, and the time at which it is due.
func (w *Witness) nextCall(view election.View) (dbvote.Call, time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, p := range view.Peers {
		// Leave out silent peers, and the witness, which has no address.
		if p.Addr.IsValid() && p.Age < w.cfg.Settings.Down() {
			w.voter.Hears(boottime.Now()-p.Age, p.ID, p.Name)
		}
	}
	return w.voter.Next(boottime.Now())
}

// reportForgetting logs a warning if the database has forgotten writes since the last call, as after a restore. If this
// instance has taken over because of that, it also records a loss of entries.
func (w *Witness) reportForgetting() {
	w.mu.Lock()
	before := w.reported
	seen := w.voter.Forgetting()
	w.reported = seen
	if seen.Times > before.Times {
		w.forgotAt = time.Now()
	}
	w.mu.Unlock()

	if seen.Times > before.Times {
		w.cfg.Log.Warn().
			Msg("The witness's database has forgotten writes, as after a restore or an asynchronous failover")
	}
	if seen.Takeovers > before.Takeovers {
		w.cfg.ReportLoss(w.cfg.Target.Sprintf(
			"the witness's database has forgotten that the previous master continued alone, "+
				"so this instance took over at %s without the entries that were committed meanwhile; "+
				"start that machine, and %s lists them",
			time.Now().Format(time.RFC3339), shell.Interlok("cache ls --orphans")))
	}
}

// query sends one request to the database. The election treats the witness like a peer, so the answer is returned as a
// heartbeat packet. The result is nil if the witness cannot vote now.
func (w *Witness) query(ctx context.Context, call dbvote.Call) *heartbeat.Packet {
	ctx, cancel := context.WithTimeout(ctx, w.voter.Patience())
	defer cancel()
	st, err := call.Do(ctx, w.cfg.Store)

	w.mu.Lock()
	register := w.voter.Register()
	answer := w.voter.Answered(boottime.Now(), call, st, err)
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
