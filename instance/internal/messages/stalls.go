package messages

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

const (
	// stallTime is for how long a delivery may fail, block its partition or stay half done before the status names it.
	stallTime = time.Minute
	// hangTime is for how long any other delivery may be in progress without a change.
	hangTime = 15 * time.Minute
	// stallTries is how many tries must have been in vain. A rolling upgrade alone can cut off two of a long delivery.
	stallTries = 3
)

// stallKind is a way in which a delivery does not get on.
type stallKind int

const (
	blocks        stallKind = iota // it fails again and again, and later records wait for it
	fails                          // Resume or a consumer tries it again and again
	inVain                         // another source delivers it again and again
	hangs                          // it has been in progress for long without a change
	halfDone                       // it has completed an effect, and nobody delivers it again
	givenUp                        // it was half done, and has left flight
	owesUndo                       // an undo keeps it from ending
	looseEnd                       // it has ended, but may be half done
	refusedByStop                  // a planned stop has refused it, and its source may not deliver it again
	exhausted                      // it has failed in the last delivery that its source makes
)

// stalls has the deliveries that do not get on.
type stalls map[stallGroup]stall

type stallGroup struct {
	workflow string
	kind     stallKind
}

// stall has the oldest message of a group, and their number.
type stall struct {
	count     int
	key, step string
	since     time.Time
}

func (s stalls) add(r *ledger.Record, kind stallKind, since time.Time) {
	group := stallGroup{r.Workflow, kind}
	old := s[group]
	if old.count++; old.count == 1 || since.Before(old.since) {
		old.key, old.step, old.since = r.Key, r.Step, since
	}
	s[group] = old
}

// isBeingRetried reports whether the program has tried a message so recently that it will try it again.
func isBeingRetried(r *ledger.Record, age time.Duration) bool {
	passedOver := r.Source == ledger.Ordered && r.Since == 0 // an operator's retry does not move the offset back
	return r.IsRetried() && !passedOver && age < 2*ledger.MaxPause
}

// keepsComing reports whether a source has delivered a message for stallTime, and has not stopped. Its pauses are not
// known, so it counts as stopped after twice their mean.
func keepsComing(r *ledger.Record, age time.Duration, now time.Time) bool {
	span := now.Add(-age).Sub(time.UnixMilli(r.Since))
	pause := max(span/time.Duration(max(r.Attempts, 2)-1), ledger.MaxPause)
	return r.Since != 0 && span > stallTime && age < min(2*pause, hangTime)
}

// observeFailing adds the deliveries that fail before their first effect, unless they were observed in flight.
func (s stalls) observeFailing(l *ledger.Ledger, observed map[string]bool, now time.Time) {
	for _, r := range l.Failing(stallTries) {
		if !observed[r.Key] {
			s.observe(&r, r.Age, false, now)
		}
	}
}

// observeExhausted adds the messages that their source has given up.
func (s stalls) observeExhausted(l *ledger.Ledger) {
	for _, e := range l.LooseEnds() {
		if e.Effect == ledger.Exhausted {
			s.add(&ledger.Record{Key: e.Key, Workflow: e.Workflow}, exhausted, e.At)
		}
	}
}

// isUndoOverdue reports whether a message owes an undo for too long. Its source may keep repeating it, so its last
// change counts only while the undo has its first try.
func isUndoOverdue(r *ledger.Record, age time.Duration, runs bool, now time.Time) bool {
	if r.Since != 0 && (r.Owed != "" || !runs) {
		age = now.Sub(time.UnixMilli(r.Since))
	}
	return age > stallTime && r.OwedUndo() != ""
}

// observe adds a delivery in flight if it does not get on. age is the time since its last change, and runs says whether
// it is in progress.
func (s stalls) observe(r *ledger.Record, age time.Duration, runs bool, now time.Time) {
	first, changed := time.UnixMilli(r.Since), now.Add(-age)
	retried := r.IsRetried() && runs || isBeingRetried(r, age)
	hasFailed := r.Attempts > stallTries || r.Attempts == stallTries && !runs
	comesInVain := hasFailed && !r.IsRetried() && keepsComing(r, age, now)
	switch keepsFailing := retried && hasFailed && r.Since != 0 && now.Sub(first) > stallTime; {
	case keepsFailing && r.Source == ledger.Ordered:
		s.add(r, blocks, first)
	case isUndoOverdue(r, age, runs, now):
		if r.Since == 0 {
			first = changed
		}
		s.add(&ledger.Record{Key: r.Key, Workflow: r.Workflow, Step: r.OwedUndo()}, owesUndo, first)
	case keepsFailing, comesInVain && r.IsConsumed():
		s.add(r, fails, first)
	case comesInVain:
		s.add(r, inVain, first)
	case runs && (age > hangTime || age > stallTime && r.Source == ledger.Ordered):
		s.add(r, hangs, changed)
	case !runs && !retried && age > stallTime && r.Has(ledger.EffectCompleted):
		s.add(r, halfDone, changed)
	}
}

// Findings are the problems and the advice about deliveries.
type Findings struct{ Problems, Advice []admin.Finding }

func (s stalls) findings() (f Findings) {
	groups := slices.SortedFunc(maps.Keys(s), func(a, b stallGroup) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.workflow, b.workflow))
	})
	const cancel = "interlok-ha messages show ID says why; mend the cause, " +
		"or end it with interlok-ha messages cancel ID"
	for _, g := range groups {
		who := fmt.Sprintf("the message %.200q of the workflow %.64q", s[g].key, g.workflow)
		if more := s[g].count - 1; more > 0 {
			who += fmt.Sprintf(" (and %d more)", more)
		}
		since := s[g].since.UTC().Format(time.RFC3339)
		add := func(list *[]admin.Finding, code, of, format string) {
			text := fmt.Sprintf(format, who, since)
			if s[g].count > 1 {
				text += "; interlok-ha messages ls --state unfinished lists them all"
			}
			*list = append(*list, admin.Finding{Code: code, Of: g.workflow + " " + of, Text: text})
		}
		switch g.kind {
		case blocks:
			add(&f.Problems, admin.ProblemInFlight, "is blocked", "%s has blocked its partition since %s: "+cancel)
		case fails:
			add(&f.Problems, admin.ProblemInFlight, "fails", "%s has failed at each try since %s: "+cancel)
		case inVain:
			add(&f.Advice, admin.AdviceUnfinished, "fails", "%s has failed at each delivery since %s: "+cancel)
		case owesUndo:
			who += fmt.Sprintf(" owes the undo %.64q", s[g].step)
			add(&f.Problems, admin.ProblemInFlight, "owes an undo", "%s, and has been in flight since %s: "+
				"interlok-ha messages show ID says why; mend the cause and deliver it again, or undo it by hand and "+
				"end it with interlok-ha messages cancel ID")
		case looseEnd:
			who = fmt.Sprintf("check the effect %.64q of %s", s[g].step, who)
			add(&f.Advice, admin.AdviceUnfinished, "has a loose end", "%s, which ended at %s and may be half done: "+
				"interlok-ha messages show ID says why; put it right, and run interlok-ha acknowledge on the master")
		case refusedByStop:
			add(&f.Advice, admin.AdviceUnfinished, "was refused", "%s was refused by the planned stop at %s, and has "+
				"not come again: interlok-ha messages retry ID passes it to Resume, as profiler.Graceful would")
		case exhausted:
			add(&f.Problems, admin.ProblemInFlight, "is exhausted", "%s failed at %s, and MaxDeliver permits no "+
				"further try: interlok-ha messages show ID says why; mend the cause and deliver it again, or give it "+
				"up with interlok-ha acknowledge on the master")
		case hangs:
			add(&f.Advice, admin.AdviceUnfinished, "hangs", "%s has been in progress without a change since %s: "+
				"if it hangs, end it with interlok-ha messages cancel ID, and give its workflow a Timeout")
		case halfDone:
			add(&f.Advice, admin.AdviceUnfinished, "is half done", "%s has been half done since %s, and nobody "+
				"delivers it again: interlok-ha messages show ID lists its effects; deliver it again, "+
				"or undo them and end it with interlok-ha messages cancel ID")
		case givenUp:
			add(&f.Advice, admin.AdviceUnfinished, "was given up", "%s was half done, and was given up at %s because "+
				"it was old or room was short, so its completed effects may run again: interlok-ha messages show ID "+
				"lists them; deliver it again, or undo them and cancel it; if this recurs, raise "+
				"failover.cache.max.in.flight")
		}
	}
	return f
}
