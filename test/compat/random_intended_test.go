//go:build linux

package compat

// intended lists how today's random programs differ from those of a release on purpose. Each rule has its reason in a
// comment, and has to occur. Keep it narrow, because the rest of a story is not compared once a rule has applied.
var intended = []rule{
	// The program checked a wait that was over against its deadline, as if the wait were new.
	{
		name:     "a stored timeout gives no run up",
		releases: []string{release080},
		was:      `the run is given up`,
		is:       `the run returns .*timeout.* and nil`,
	},
	// Errors were dropped from a nearly empty cache. The comparison with 0.7.0 checks the number.
	{
		name:     "a search finds each failed message",
		releases: []string{release080},
		was:      `--search \w+ selects`,
		is:       `--search \w+ selects`,
	},
	// The note that acknowledge stores was listed as a done message.
	{
		name:     "an acknowledgement is no message",
		releases: []string{release080},
		was:      `cache ls --state done selects 1$`,
		is:       `selects 0$`,
	},
	// A handler that ended its context before each call of an undo never refunded.
	{
		name:     "an owed undo runs despite its ended context",
		releases: []string{release060},
		was:      `^(\S+): undo (\w+) returns an error`,
		is:       `: undo \w+ reaches its receiver`,
		after: `(?s)${1}: undo ${2} is called.*${1}: the handler begins.*` +
			`${1}: undo ${2} is called, and its context has an error[^\n]*$`,
	},
	// The records of a long list of refusals evicted the messages that had ended, which then ran again. With Remember
	// they went to the archive, which keeps no errors, and which lists leave out.
	{
		name:     "the refusals of a stop evict no ended message",
		releases: []string{release060},
		was:      `^\S+: (the handler begins|Deliver returns a permanent error$|--state (done|failed) leaves it out)`,
		is:       `: Deliver returns (nil|a permanent)|--state (done|failed) selects it`,
		after:    `long-stop[^\n]*Graceful:false Remember:\w+ Resume:true`,
	},
	// Once overwrote the record, so the refund was forgotten and the order could be shipped.
	{
		name:     "Once refuses a message that owes an undo",
		releases: []string{release060},
		was:      `^(\S+): Do with Once runs`,
		is:       `Do with Once skips.*duplicate`,
		after:    `${1}: undo \w+ is called`,
	},
	// An operator has to check an effect without a known outcome if an undo or a later delivery has given it up.
	{
		name:     "an effect that was given up makes a failed message unfinished",
		releases: []string{release060},
		was:      `^(\S+): --state unfinished leaves it out`,
		is:       `selects it for retry`,
		after:    `(?s)${1}: undo \w+ is called|${1}: effect \w+ reaches.*${1}: the handler begins`,
	},
	// That also holds for a done message, which neither cancel nor retry changes.
	{
		name:     "an effect that was given up makes a done message unfinished",
		releases: []string{release060},
		was:      `--state unfinished leaves it out`,
		is:       `selects it for ls alone`,
	},
	// An effect that 0.6.0 has stored cannot be told from a nested one of 0.5.0, so a later delivery need not reach it.
	{
		name:     "a skipped effect of an earlier release is not reported",
		releases: []string{release060},
		was:      `^(\S+): --state unfinished selects it`,
		is:       `leaves it out`,
		after:    `(?s)${1}: effect \w+ reaches.*${1}: the handler begins`,
	},
	// Scripts pass the unfinished messages to retry, which charged and shipped an order that had been declined.
	{
		name:     "a declined order is not unfinished",
		releases: []string{release070},
		was:      `^(\S+): --state unfinished selects it for retry`,
		is:       `leaves it out`,
		after:    `${1}: effect \w+ returns .* and a permanent error`,
		unless:   `${1}: undo \w+ reaches its receiver`,
	},
}
