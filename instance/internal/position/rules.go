package position

// Rules is a set of rules of the protocol, see PROTOCOL.md §11.5. The simulator can switch each rule off, and
// its checks must then find a fault.
type Rules uint64

// The following constants are the rules, with their names in PROTOCOL.md §11.5.
const (
	// With RuleMute, an instance that may not become master sends no pings as a slave.
	RuleMute Rules = 1 << iota
	// With RuleCollision, the slave at position 1 waits longer before it becomes master while two slaves have the same
	// position, or a slave has none.
	RuleCollision
	// With RuleIDs, of two masters that run this program, the one with the higher id stays master.
	RuleIDs
	// With RuleReturn, a master that gave way to a Java master becomes master again at once if that one falls silent.
	RuleReturn
	// With RuleListen, an instance becomes master only after it has listened for one timeout.
	RuleListen
	// With RuleSettle, an instance becomes master only after its pings have shown the others that it is the first slave
	// in the line.
	RuleSettle
	// With RuleGuard, a master that can send no more pings stops by its own clock.
	RuleGuard
	// With RuleStall, an instance whose process was stopped for a while listens again before it becomes master.
	RuleStall
	// With RuleLast, a master that hands over goes to the end of the line of slaves.
	RuleLast
	// With RuleResigned, a master's first ping as a slave shows the others at once that it has given up its role.
	RuleResigned
	// With RuleConfigured, a position that is configured for one instance is not taken by another.
	RuleConfigured
	// With RuleOther, if there are two masters and one gives up, the slaves follow the other one.
	RuleOther
	// With RuleHush, a master that gave way to another one sends nothing until the slaves follow the other one.
	RuleHush
	// With RuleSize, this program sends short pings if all Java instances are of Interlok before 3.8.
	RuleSize
	// With RuleUnread, an instance does not become master while it receives pings that it cannot read.
	RuleUnread
)
