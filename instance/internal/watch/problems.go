package watch

import (
	"maps"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// Costly has the facts that take too long to gather for each status request, but that the status shows.
type Costly struct {
	RunsAdvice        []admin.Finding // why runs of workflows wait
	CertificateFailed bool            // whether the files of the API's certificate are unusable
}

// problemResults is what one search for problems has found.
type problemResults struct {
	Costly
	lasting    []admin.Finding    // the problems that have existed for a while
	slowSlaves []cache.InstanceID // the slaves that do not catch up
	unsynced   diagnose.Unsynced  // the slaves that stay reported until they are in sync
}

// LastingProblems returns the problems that have existed for a while. The caller must not change them.
func (w *Watcher) LastingProblems() []admin.Finding { return load(&w.problems).lasting }

// RunsAdvice returns why runs of workflows wait.
func (w *Watcher) RunsAdvice() []admin.Finding { return load(&w.problems).RunsAdvice }

// ProblemSearch returns a function that searches the present facts for problems, and logs when one begins or ends.
func (w *Watcher) ProblemSearch(log zerolog.Logger) func(*diagnose.Facts, Costly) {
	ages := diagnose.Ages{}
	lags := diagnose.Lags{}
	logged := map[admin.Finding]string{}
	wasDown := false
	isCheckLogged := false
	return func(f *diagnose.Facts, costly Costly) {
		lasting := ages.Lasting(f)
		f.SlowSlaves = lags.Slow(f)
		f.Lasting = lasting

		problems := f.Problems()
		w.problems.Store(&problemResults{costly, lasting, f.SlowSlaves, f.NextUnsynced(problems)})

		// The problem service-down, which always comes first, is logged only if two checks in a row find it. A start or
		// a takeover that is a little slow is not worth a warning.
		isDown := len(problems) > 0 && problems[0].Code == admin.ProblemServiceDown
		if isDown && !wasDown {
			problems = problems[1:]
		}
		wasDown = isDown

		logProblems(log, problems, f.View.Forced && roles.IsMaster(f.View.State), logged)

		// If a health check has never passed, an alarm tells the operator to look for the check's output in the log.
		// But the check itself does not log its output until the period failover.health.start is over. So log the
		// output here.
		output := f.UnpassedCheck(problems)
		if output != "" && !isCheckLogged {
			log.Warn().Str("error", output).Msg("The health check has not passed yet")
		}
		isCheckLogged = output != ""
	}
}

// logProblems logs the problems that have begun or ended since its last call. Between calls, it keeps the
// texts of the ongoing problems in the given map.
func logProblems(log zerolog.Logger, present []admin.Finding, isForcedMaster bool, logged map[admin.Finding]string) {
	ended := maps.Clone(logged)
	for _, p := range present {
		key := diagnose.KeyOf(p)
		if isForcedMaster && p.Code == admin.ProblemQuorumLost {
			// With a forced master, missing votes mean that a second master could be elected. Another key gives that a
			// warning of its own.
			key.Of = "forced"
		}

		delete(ended, key)
		if logged[key] == "" {
			logged[key] = p.Text
			log.Warn().Str("problem", p.Code).Msg(p.Text)
		}
	}

	for key, text := range ended {
		delete(logged, key)
		log.Info().Str("problem", key.Code).Msg("No longer: " + text)
	}
}
