package dbwitness

import (
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/witness/backoff"
	"github.com/interlok-ha/interlok-ha/witness"
)

// A witness database usually serves other programs too. This file has what the instance observes in order to spare it.

// demand follows the votes of the machines, which decide how long a driver may wait after failed logins.
type demand struct {
	votes  int    // The machines had this many votes at the last update.
	losses uint64 // Their votes have decreased this often.
}

// update returns how urgently the witness's vote is wanted. reloads is how often the instance was reloaded.
func (d *demand) update(s *config.Settings, v election.View, reloads uint64) backoff.Demand {
	// A silent peer counts as lost early, because a database that was away needs a lease before it votes again.
	silence := max(s.Down()/2, 2*s.Every())

	votes := s.Election.Votes
	for _, p := range v.Peers {
		isMachine := p.Addr.IsValid()
		if isMachine && p.Confirmed && p.Age < silence {
			votes += p.Votes
		}
	}

	if votes < d.votes {
		d.losses++
	}
	d.votes = votes
	return backoff.Demand{Needed: min(votes, v.Votes) < v.Needed, Prompts: d.losses + reloads}
}

// minWriteStreak is how long frequent writes have to last before they are reported. They also have to last for three
// leases, so that a takeover is not reported.
const minWriteStreak = 30 * time.Second

// writeStreak counts the writes to a database that keeps old values, while they are at most a lease apart. The writes
// of a master that renews its vote by reading are at least two leases apart.
type writeStreak struct {
	lease       time.Duration
	value       string    // The database had this value at its last answer.
	first, last time.Time // The streak's first and last writes were seen at these times.
	writes      int       // This many writes have followed the first one.
}

// note records an answer of the database.
func (w *writeStreak) note(now time.Time, st witness.State) {
	if !st.Keeps || st.Value == w.value {
		return
	}

	w.writes++
	if now.Sub(w.last) > w.lease {
		w.first = now
		w.writes = 0
	}
	w.value = st.Value
	w.last = now
}

// rate returns the writes per second. It returns 0 if the streak is short, or has ended.
func (w *writeStreak) rate(now time.Time) float64 {
	length := w.last.Sub(w.first)
	if length < max(minWriteStreak, 3*w.lease) || now.Sub(w.last) > w.lease {
		return 0
	}
	return float64(w.writes) / length.Seconds()
}
