// Package dbvote lets the tests of other folders use instance/internal/dbvote.
package dbvote

import "github.com/interlok-ha/interlok-ha/instance/internal/dbvote"

type (
	Call   = dbvote.Call
	Config = dbvote.Config
	Rules  = dbvote.Rules
	Voter  = dbvote.Voter
)

var (
	NewVoter     = dbvote.NewVoter
	RuleEpoch    = dbvote.RuleEpoch
	RuleGap      = dbvote.RuleGap
	RuleIdentity = dbvote.RuleIdentity
	RuleLife     = dbvote.RuleLife
	RuleOwn      = dbvote.RuleOwn
	RuleUnknown  = dbvote.RuleUnknown
	RuleWait     = dbvote.RuleWait
)
