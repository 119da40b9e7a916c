// Package pullrule names the rules that make it safe to pull the log from another slave. A test switches one off to
// show what goes wrong without it.
package pullrule

// Rule is one of the rules in PROTOCOL.md §10.4. The zero value is none of them.
type Rule string

// The rules, with their names in PROTOCOL.md.
const (
	NoTerm     Rule = "no-term"     // the request names no term, so the peer promises nothing
	SameTerm   Rule = "same-term"   // the peer's log has to end in the term that the slave follows
	NoSnapshot Rule = "no-snapshot" // the slave accepts only records that continue its log
	Promise    Rule = "promise"     // a promise to a newer term ends the pull
	SameEpoch  Rule = "same-epoch"  // the pull ends when the peer's log goes on to another epoch
	Usable     Rule = "usable"      // only a slave with a usable copy pulls
	Memory     Rule = "memory"      // the pull ends before the copy outgrows its memory
	NotInSync  Rule = "not-in-sync" // a pull does not count as a stream from the master
	StaysSure  Rule = "stays-sure"  // the slave keeps the time until which it was surely in sync
	FreshHello Rule = "fresh-hello" // the slave dials the master again if a pull has outdated its hello
)

// Switch is implemented by the simulated network of a test, which the cache receives as Config.Network.
type Switch interface {
	// RuleOff returns the rule that the cache has to ignore.
	RuleOff() Rule
}
