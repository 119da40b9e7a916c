package ledger

import (
	"errors"
	"fmt"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A broker that has lost records reuses their offsets, so a message with another stamp replaces the record of its id.
// If the former message was half done, this file keeps its record under a key of its own. No delivery finds the record
// there, and it is evicted like that of any message that has failed permanently.

// maxReplaced is how many records of half-done messages a term keeps after other messages have taken their ids. Each
// such record makes the store forget a done message earlier. Further ones are only named in the program's log and in
// the advice to the operator.
const maxReplaced = 100

var errReplaced = errors.New("its source has given its id to another message, so it cannot be delivered again")

// keepReplaced is called when a source has given the id of the message r to a new message. If r is half done,
// keepReplaced stores it as failed under a key of its own, so that an operator can check it. It returns a warning for
// the program's log, or "" if r was not half done.
func (l *Ledger) keepReplaced(r record.Record) (warning string) {
	if !r.IsHalfDone() {
		return ""
	}

	warning = fmt.Sprintf("in-doubt: the message %.200q of the workflow %.64q was half done, and its source has given "+
		"its id to another message; ask the receivers about %s", r.Key, r.Workflow, effectKeys(&r))

	r.DropLooseEnd()
	r.MoveTo(record.StageReplaced, record.OnReuse)
	r.Key = codec.ReplacedKey(r.Key, r.Stamp)
	r.MarkAttempt(record.AttemptWrittenOff)
	r.Acknowledged = false
	r.Failure = codec.FailureOf(errReplaced.Error())
	l.index.update(&r, 0)
	if l.room.replaced == maxReplaced {
		return warning
	}

	l.room.replaced++
	_ = l.store.Save(&r) // the new message must run anyway, and the warning and the list name the keys
	show := shell.Interlok("messages show").Then(shell.DoubleQuoted(fmt.Sprintf("%.300s", r.Key)))
	return l.target.Sprintf("%s; %s has its record", warning, show)
}

// effectKeys names the first effects of the message with their keys.
func effectKeys(r *record.Record) string {
	var names []string
	for _, e := range r.Effects[:min(len(r.Effects), record.MaxKeptEffects)] {
		names = append(names, fmt.Sprintf("the effect %.64q with the key %s", e.Name, r.KeyOf(e)))
	}
	return strings.Join(names, ", ")
}
