package dbvote

// Rules is a set of the rules in PROTOCOL.md §6.8, which make the vote of a witness safe.
type Rules uint16

// These are the safety rules for the vote of a witness. The simulator disables them one at a time, to prove
// that each is needed.
const (
	// RuleWait gives the witness's vote to another instance only after the lease of the present holder has ended.
	RuleWait Rules = 1 << iota
	// RuleGap makes an instance that could not read the database for a while wait for a whole lease before it takes the
	// witness's vote.
	RuleGap
	// RuleOwn denies the witness's vote to an instance whose lease may have ended, even if the database still names it.
	RuleOwn
	// RuleEpoch lets an instance become master only in an epoch above all those in which the witness has voted.
	RuleEpoch
	// RuleLife makes the witness skip epochs after a restore from a backup, because it may have forgotten votes.
	RuleLife
	// RuleUnknown never counts an error of the database as a vote.
	RuleUnknown
	// RuleIdentity gives a database a vote only after the instances have added it to their list of voters.
	RuleIdentity
)

func (v *Voter) ruleOn(r Rules) bool { return v.cfg.Off&r == 0 }
