package cache

import "slices"

// commitRule says when a record counts as committed. Open derives it from the [Config], and all other code reads the
// rule instead of those flags. See PROTOCOL.md §10.5.
type commitRule struct {
	needsQuorum bool // the copies that have a record must hold a quorum of votes, and not only be all that are in sync
	needsDisk   bool // this instance counts only the records that it has synced
	// votesFromDisk says that the disk has every record that this instance acknowledges. That needs a quorum, because
	// without one a commit waits only until the slaves have a record in memory.
	votesFromDisk bool

	somePutsWait      bool // at least one of the named caches is synchronous
	allPutsNeedQuorum bool // every put waits for a quorum

	allowsAlone   bool // a master may commit without a slave
	aloneInMemory bool // a fence of such a master needs no disk
	blocksAlone   bool // nothing is committed while fewer than slavesNeeded slaves are in sync
	slavesNeeded  int  // with fewer slaves in sync, the master counts as alone
}

// ruleOf returns the rule of commits for a configuration that has its defaults.
func ruleOf(cfg *Config) commitRule {
	someAreSynchronous := slices.ContainsFunc(cfg.Caches, func(s Spec) bool { return s.Synchronous })
	someAreAsynchronous := slices.ContainsFunc(cfg.Caches, func(s Spec) bool { return !s.Synchronous })

	rule := commitRule{
		needsQuorum:       cfg.Quorum,
		needsDisk:         cfg.Durable,
		votesFromDisk:     cfg.Quorum && cfg.Durable,
		somePutsWait:      someAreSynchronous,
		allPutsNeedQuorum: cfg.Quorum && !someAreAsynchronous,
		allowsAlone:       cfg.WhenAlone == AloneAllow,
		aloneInMemory:     cfg.CommitsInMemory,
		blocksAlone:       cfg.WhenAlone == AloneBlock && someAreSynchronous,
		slavesNeeded:      1,
	}
	if rule.blocksAlone {
		rule.slavesNeeded = max(1, cfg.MinInStep)
	}
	return rule
}
