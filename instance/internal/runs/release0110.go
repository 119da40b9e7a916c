package runs

import (
	"bytes"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/finding"
	"github.com/interlok-ha/interlok-ha/internal/shell"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// A master of release 0.11.0 or earlier leaves the runs with order keys alone, and reports nothing about them. So the
// upgraded instances warn of such a master, before and after it takes over.

// candidatesUpTo0110 returns the names of the other candidates whose release has no order keys.
func (cfg *Config) candidatesUpTo0110() []string {
	if cfg.WithoutOrderKeys == nil {
		return nil
	}
	return cfg.WithoutOrderKeys()
}

// olderCandidateFindings reports the candidates whose release has no order keys. They are a problem while a run has a
// key, and cause advice while a program only has the option.
func (t *term) olderCandidateFindings() (problems, advice []admin.Finding) {
	var hasKeys, expectsKeys bool
	for _, q := range t.queues {
		hasKeys = hasKeys || q.keyed > 0
		expectsKeys = expectsKeys || q.settings.Ordered
	}
	if !hasKeys && !expectsKeys {
		return nil, nil
	}

	names := t.cfg.candidatesUpTo0110()
	if len(names) == 0 {
		return nil, nil
	}

	f := t.cfg.finish(olderCandidatesFinding(names))
	if hasKeys {
		return []admin.Finding{f}, nil
	}
	f.Code = adviceRunsUnordered
	return nil, []admin.Finding{f}
}

// olderMasterFindings reports on a slave that runs with order keys wait, because the master's release has no such keys.
func (e *Engine) olderMasterFindings() []admin.Finding {
	names := e.cfg.candidatesUpTo0110()
	if len(names) == 0 {
		return nil
	}

	master := e.cfg.Other()
	if !slices.Contains(names, master) || !e.store.hasOrderedRun() {
		return nil
	}
	return []admin.Finding{e.cfg.finish(olderMasterFinding(master, e.cfg.Instance, e.cfg.IsCandidate))}
}

// hasOrderedRun reports whether an unfinished run has an order key.
func (s store) hasOrderedRun() (found bool) {
	isOther := func(value []byte) bool { return !bytes.HasPrefix(mirror.FlowPayload(value), orderedMark) }
	s.named.WalkInFlightExcept("", isOther, func(e *cache.Entry) bool {
		found = strings.HasPrefix(e.Key, mirror.RunPrefix)
		return !found
	})
	return found
}

// olderCandidatesFinding names the candidates that could not resume the runs with order keys.
func olderCandidatesFinding(names []string) *finding.Draft {
	list := strings.Join(names, ", ")
	return problem("candidates without order keys", "Runs with order keys would wait after a takeover.").
		Explain("Cause: %s %s release 0.11.0 or earlier, which neither starts nor resumes such runs.",
			list, pluralize(len(names), "has", "have")).
		Remedy("Upgrade %s: install the master's release, and restart one instance at a time.", list).
		Run(names[0], shell.Service("restart"))
}

// olderMasterFinding reports that the master cannot resume the runs with order keys. self is this instance.
func olderMasterFinding(master, self string, isCandidate bool) *finding.Draft {
	d := problem("master without order keys", "Runs with order keys wait.").
		Explain("Cause: the master %s has release 0.11.0 or earlier, which neither starts nor resumes them.", master).
		Remedy("List the runs that wait.").
		Run(self, shell.Interlok("messages ls --state running"))
	d.If(isCandidate).Remedy("Hand over to %s, where they go on in their order.", self).
		Risk("The service is interrupted.").
		Run(master, shell.Interlok("switchover --to", self))

	return d.Remedy("Upgrade %s: install the release that %s has, and restart the instance.", master, self).
		Risk("The service is interrupted.").
		Run(master, shell.Service("restart"))
}
