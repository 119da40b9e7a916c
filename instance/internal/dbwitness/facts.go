package dbwitness

import (
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

const (
	// AdviceWrites is the code of the advice that frequent writes are filling the database.
	AdviceWrites = "witness-writes"
	// etcdBytesPerWrite is about how much etcd grows with each value of the register.
	etcdBytesPerWrite = 600
	// forgettingAdviceTime is how long the status reports that the database has forgotten writes.
	forgettingAdviceTime = 24 * time.Hour
)

// Facts is a snapshot of what an instance knows about the database. Its methods are the checks that package diagnose
// runs. The tests of that package have an example of each finding.
type Facts struct {
	Settings *config.Settings
	Install  *finding.Installation // Install says where advised settings are changed.

	Err      error     // Err says why the witness has no vote, or is nil.
	ForgotAt time.Time // ForgotAt is when the database was last seen to have forgotten writes, or zero.
	Writes   float64   // Writes is the number of writes per second that are filling the database, or 0.
}

// Facts returns a snapshot.
func (w *Witness) Facts() *Facts {
	w.mu.Lock()
	defer w.mu.Unlock()
	return &Facts{
		Settings: w.cfg.Settings,
		Install:  w.cfg.Install,
		Err:      w.cfg.Target.Aim(w.voter.Err()),
		ForgotAt: w.forgotAt,
		Writes:   w.streak.rate(time.Now()),
	}
}

// Problems reports why the database gives no vote. doctor adds the command that tests the access to it.
func (f *Facts) Problems(doctor finding.Part) []*finding.Draft {
	if f.Err == nil {
		return nil
	}

	own := f.Settings.Name
	d := finding.Describe(admin.ProblemWitness, "", "The witness database gives %q no vote: %v.", own, f.Err).
		Remedy("Check that the database runs, and that %s can write to it and reach the other machines. "+
			"Its address is %v.", own, f.Install.Setting("failover.witness")).
		With(doctor)
	return []*finding.Draft{d}
}

// Advice reports a database that has forgotten writes, or is being filled by them.
func (f *Facts) Advice(now time.Time, doctor finding.Part) (all []*finding.Draft) {
	// Forgotten writes are only advice, because a planned restore has the same effect, and the master repeats them. If
	// entries of the cache were lost as a result, the problem entries-lost reports that.
	if !f.ForgotAt.IsZero() && now.Sub(f.ForgotAt) < forgettingAdviceTime {
		d := finding.Describe(admin.AdviceWitnessForgot, "",
			"The witness database lost writes at %s.", f.ForgotAt.Format(time.RFC3339)).
			Explain("Such a database could vote for two masters, or for an instance with stale data.").
			Remedy("Unless you have restored it on purpose, ask its administrator to make its replication "+
				"synchronous. This advice ends after a day.").
			Remedy("See whether the master changed at that time.").
			Run(f.Settings.Name, shell.Interlok("history"))
		all = append(all, d)
	}

	if f.Writes > 0 {
		megabytesADay := f.Writes * (24 * time.Hour).Seconds() * etcdBytesPerWrite / 1e6
		d := finding.Describe(AdviceWrites, "", "Frequent writes are filling the witness database.").
			Explain("It grows by about %.0f MB a day, because an instance misses the master's heartbeats.",
				megabytesADay).
			Explain("A full etcd refuses the writes of all programs.").
			Remedy("Repair the network, so that the master's heartbeats reach all instances.").
			With(doctor).
			Remedy("Or start etcd with --auto-compaction-retention=1h.")
		all = append(all, d)
	}
	return all
}
