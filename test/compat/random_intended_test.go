//go:build linux

package compat

// intended lists how today's random programs differ from those of a release on purpose. Each rule has its reason in a
// comment, and has to occur. Keep it narrow, because the rest of a story is not compared once a rule has applied.
var intended = []rule{
	// A handler that ended its context before each call of an undo never refunded.
	{
		name:     "an owed undo runs despite its ended context",
		releases: []string{release060},
		was:      `^(\S+): undo (\w+) returns an error`,
		is:       `: undo \w+ reaches its receiver`,
		after: `(?s)${1}: undo ${2} is called.*${1}: the handler begins.*` +
			`${1}: undo ${2} is called, and its context has an error[^\n]*$`,
	},
	// The records of a long list of refusals evicted the messages that had ended, which then ran again.
	{
		name:     "the refusals of a stop evict no ended message",
		releases: []string{release060},
		was:      `^(\S+): the handler begins`,
		is:       `: Deliver returns (nil|a permanent)`,
		after:    `long-stop[^\n]*Graceful:false Remember:false Resume:true`,
	},
	// Once overwrote the record, so the refund was forgotten and the order could be shipped.
	{
		name:     "Once refuses a message that owes an undo",
		releases: []string{release060},
		was:      `^(\S+): Do with Once runs`,
		is:       `Do with Once skips.*duplicate`,
		after:    `${1}: undo \w+ is called`,
	},
}
