package ledger

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// A broker that has lost records reuses their offsets, so a message with another stamp replaces the record of its id.
// If the former message was half done, this file keeps its record under a key of its own. No delivery finds the record
// there, and it is evicted like that of any message that has failed permanently.

// maxReplaced is how many records of half-done messages a term keeps after other messages have taken their ids. Each
// such record makes the store forget a done message earlier. Further ones are only named in the program's log and in
// the advice to the operator.
const maxReplaced = 100

var errReplaced = errors.New("its source has given its id to another message, so it cannot be delivered again")

func replacedSuffix(stamp string) string { return " (replaced " + stamp + ")" }

// IsReplaced reports whether the record with this key and stamp belongs to a message whose id another one has taken.
func IsReplaced(key, stamp string) bool {
	return stamp != "" && strings.HasSuffix(key, ")") && strings.HasSuffix(key, replacedSuffix(stamp))
}

// IsReplaced reports whether another message has taken the id of this one.
func (r *Record) IsReplaced() bool { return IsReplaced(r.Key, r.Stamp) }

// isHalfDone reports whether the message has not succeeded, although something may have happened for it.
func (r *Record) isHalfDone() bool {
	return r.NeedsCheck() || (r.Stage().IsPending() && r.Has(EffectCompleted))
}

// keepReplaced is called when a source has given the id of the message r to a new message. If r is half done,
// keepReplaced stores it as failed under a key of its own, so that an operator can check it. It returns a warning for
// the program's log, or "" if r was not half done.
func (l *Ledger) keepReplaced(r Record) (warning string) {
	if !r.isHalfDone() {
		return ""
	}

	warning = fmt.Sprintf("in-doubt: the message %.200q of the workflow %.64q was half done, and its source has given "+
		"its id to another message; ask the receivers about %s", r.Key, r.Workflow, r.effectKeys())

	l.loose.remove(&r)
	r.moveTo(StageReplaced, onReuse)
	r.Key += replacedSuffix(r.Stamp)
	r.markAttempt(attemptWrittenOff)
	r.Acknowledged = false
	r.Error = errReplaced.Error()
	l.doubts.update(&r, 0)
	if l.room.replaced == maxReplaced {
		return warning
	}

	l.room.replaced++
	_ = l.store.Save(&r) // the new message must run anyway, and the warning and the list name the keys
	show := shell.Interlok("messages show").Then(shell.DoubleQuoted(fmt.Sprintf("%.300s", r.Key)))
	return l.target.Sprintf("%s; %s has its record", warning, show)
}

// effectKeys names the first effects of the message with their keys.
func (r *Record) effectKeys() string {
	effects := slices.DeleteFunc(slices.Clone(r.Effects), Effect.IsMark)
	effects = slices.DeleteFunc(effects, Effect.IsCheckpoint)

	var names []string
	for _, e := range effects[:min(len(effects), maxKeptEffects)] {
		names = append(names, fmt.Sprintf("the effect %.64q with the key %s", e.Name, r.KeyOf(e)))
	}
	return strings.Join(names, ", ")
}
