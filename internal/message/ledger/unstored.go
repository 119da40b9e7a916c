package ledger

import "strings"

// If the result of an effect cannot be stored, each further delivery would run that effect again. So its message is
// given up at once, even if the program dies before it ends the delivery. Neither its source nor a limit matters.

// unstoredPrefix begins the error of a message that is given up for a result.
const unstoredPrefix = "given up, because a result cannot be stored: "

// giveUpForResult gives the message up, because it or an inner message lacks a result.
func (r *reservation) giveUpForResult(why string) {
	if r.Stage() == StageActive {
		r.moveTo(StageGivenUp, onUnstoredResult)
		r.Error = Cut(unstoredPrefix+why, MaxError)
	}
}

// LacksResult reports whether the message is given up because the result of an effect could not be stored.
func (r *Record) LacksResult() bool {
	return r.Stage() == StageGivenUp && strings.HasPrefix(r.Error, unstoredPrefix)
}
