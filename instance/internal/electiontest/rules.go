package electiontest

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// Lack is a set of the things around the machine that a scenario can do without.
type Lack uint16

// What the machine relies on and cannot do itself.
const (
	LackMemory     Lack = 1 << iota // the disk: each restart is one without memory
	LackKeeper                      // the keeper: the work runs on when the guard ran out
	LackPullSeal                    // a copy that was pulled from takes older frames on
	LackSync                        // a durable node's votes count for records that it has not synced
	LackOwnTerm                     // a master commits records of earlier terms by counting their copies
	LackUnlist                      // slaves are surely in sync although the master commits without them
	LackSealedList                  // a master with a sealed log leaves its keeper no note when it drops a slave
	LackVoidList                    // a master that steps down leaves its last note with its keeper
	LackDeathTime                   // the notice of a death hides a freeze, because it says when the process last ran
)

// rule names one thing that can be switched off.
type namedRule struct {
	name string
	off  rule.Set
	lack Lack
}

// rules are those of package election by their names in scenarios, then what
// lies around the machine.
var rules = []namedRule{
	{name: "listen", off: rule.Listen},
	{name: "window", off: rule.Window},
	{name: "object", off: rule.Object},
	{name: "relay", off: rule.Relay},
	{name: "stagger", off: rule.Stagger},
	{name: "back-off", off: rule.BackOff},
	{name: "crossed", off: rule.Crossed},
	{name: "guard", off: rule.Guard},
	{name: "lease", off: rule.Lease},
	{name: "stall", off: rule.Stall},
	{name: "yield", off: rule.Yield},
	{name: "mute", off: rule.Mute},
	{name: "deaf", off: rule.Deaf},
	{name: "isolation", off: rule.Isolation},
	{name: "sequence", off: rule.Sequence},
	{name: "promise", off: rule.Promise},
	{name: "epoch", off: rule.Epoch},
	{name: "embargo", off: rule.Embargo},
	{name: "save-first", off: rule.SaveFirst},
	{name: "confirmed", off: rule.Confirmed},
	{name: "raise", off: rule.Raise},
	{name: "re-epoch", off: rule.ReEpoch},
	{name: "stop-first", off: rule.StopFirst},
	{name: "ack-at-once", off: rule.AckAtOnce},
	{name: "heir", off: rule.Heir},
	{name: "opening", off: rule.Opening},
	{name: "obituary", off: rule.Obituary},
	{name: "goodbye", off: rule.Goodbye},
	{name: "clone", off: rule.Clone},
	{name: "agreed", off: rule.Agreed},
	{name: "failed-claim", off: rule.FailedClaim},
	{name: "sure", off: rule.Sure},
	{name: "behind", off: rule.Behind},
	{name: "seal", off: rule.Seal},
	{name: "refusal", off: rule.Refusal},
	{name: "object-refused", off: rule.ObjectRefused},
	{name: "unicast", off: rule.Unicast},
	{name: "alone", off: rule.Alone},
	{name: "lone", off: rule.Lone},
	{name: "shared", off: rule.Shared},
	{name: "ask", off: rule.Ask},
	{name: "whole", off: rule.Whole},
	{name: "forced", off: rule.Forced},
	{name: "first", off: rule.First},
	{name: "by-master", off: rule.ByMaster},
	{name: "step", off: rule.Step},
	{name: "stamp", off: rule.Stamp},
	{name: "holders", off: rule.Holders},
	{name: "proof", off: rule.Proof},
	{name: "intact", off: rule.Intact},
	{name: "catch-up", off: rule.CatchUp},
	{name: "loan", off: rule.Loan},
	{name: "loan-first", off: rule.LoanFirst},
	{name: "own-copy", off: rule.OwnCopy},
	{name: "return", off: rule.Return},
	{name: "add-first", off: rule.AddFirst},
	{name: "take-back", off: rule.TakeBack},
	{name: "senior", off: rule.Senior},
	{name: "pass-on", off: rule.PassOn},
	{name: "separate", off: rule.Separate},
	{name: "restored", off: rule.Restored},
	{name: "founding", off: rule.Founding},
	{name: "stranger", off: rule.Stranger},
	{name: "idle", off: rule.Idle},
	{name: "memory", lack: LackMemory},
	{name: "keeper", lack: LackKeeper},
	{name: "pull-seal", lack: LackPullSeal},
	{name: "sync", lack: LackSync},
	{name: "own-term", lack: LackOwnTerm},
	{name: "unlist", lack: LackUnlist},
	{name: "sealed-list", lack: LackSealedList},
	{name: "void-list", lack: LackVoidList},
	{name: "death-time", lack: LackDeathTime},
}

func findRule(name string) (namedRule, error) {
	for _, r := range rules {
		if r.name == name {
			return r, nil
		}
	}
	return namedRule{}, fmt.Errorf("no rule is called %q", name)
}

// Without returns a copy of the scenario in which the named rule does not hold.
func (s *Scenario) Without(name string) (*Scenario, error) {
	r, err := findRule(name)
	if err != nil {
		return nil, fmt.Errorf("electiontest: %w", err)
	}
	c := *s
	c.Off |= r.off
	c.Lacks |= r.lack
	return &c, nil
}

// switchOff reads the names, or the numbers, of rules.
func (s *Scenario) switchOff(names []string) error {
	for _, name := range names {
		if n, err := strconv.ParseUint(name, 0, 64); err == nil {
			s.Off |= rule.Set(n)
			continue
		}
		r, err := findRule(name)
		if err != nil {
			return err
		}
		s.Off |= r.off
		s.Lacks |= r.lack
	}
	return nil
}

// offNames is what switchOff reads.
func (s *Scenario) offNames() string {
	var names []string
	for _, r := range rules {
		if s.Off&r.off != 0 || s.Lacks&r.lack != 0 {
			names = append(names, r.name)
		}
	}
	return strings.Join(names, " ")
}
