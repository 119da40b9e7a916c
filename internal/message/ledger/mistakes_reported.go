package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file keeps the mistakes that a program has noticed in a handler or its caller. They are neither stored nor
// replicated, because the program reports them again when they recur.

// OpMistake reports a mistake of the handler of Call.Message in Call.Workflow, which concerns Call.Effect.
const OpMistake Op = "mistake"

// These are the modes of OpMistake.
const (
	// FailedEffect says that a request is done, although the last try of the effect has failed.
	FailedEffect Mode = "failed-effect"
	// LateEffect says that the effect was called after its handler or part had succeeded, so that it never runs.
	LateEffect Mode = "late-effect"
	// NestedWrite says that the effect has written to the file of a folder.Produce around it. Call.Error is its path.
	NestedWrite Mode = "nested-write"
	// ReusedID says that an adapter has skipped the message as a duplicate, although its payload differs from that of
	// the message that is done. It concerns no effect.
	ReusedID Mode = "reused-id"
	// ChangedRequest says that an unfinished HTTP request, which has begun effects, was repeated with another
	// fingerprint. The mistake names no particular effect.
	ChangedRequest Mode = "changed-request"
)

const (
	// mistakeLifetime is for how long a mistake is reported.
	mistakeLifetime = 24 * time.Hour
	// maxMistakes limits the entries of Ledger.mistakes. There is one entry for each workflow and kind of mistake.
	maxMistakes = 100
	// MaxMistakeNames limits the list of mistakes for one workflow and kind. The list has one mistake for each effect
	// name, so that an effect that fails all the time does not hide the failure of another effect.
	MaxMistakeNames = 10
)

// Mistake describes the latest mistake for one combination of a workflow, a kind of mistake and an effect name.
type Mistake struct {
	// Kind is one of the modes of OpMistake.
	Kind                       Mode
	Workflow, ID, Effect, Path string
	At                         time.Time
}

type mistakeKey struct {
	kind     Mode
	workflow string
}

// noteMistake carries out OpMistake.
func (l *Ledger) noteMistake(c *Call) {
	l.store.Lock()
	defer l.store.Unlock()
	l.addMistake(c)
}

// addMistake keeps the mistake that c describes. The caller holds the store's lock.
func (l *Ledger) addMistake(c *Call) {
	if l.mistakes == nil {
		l.mistakes = map[mistakeKey][]Mistake{}
	}
	key := mistakeKey{c.Mode, c.Workflow}
	if l.mistakes[key] == nil && len(l.mistakes) >= maxMistakes {
		return
	}

	latest := Mistake{
		Kind:     c.Mode,
		Workflow: c.Workflow,
		ID:       c.Message,
		Effect:   record.Cut(c.Effect, MaxName),
		Path:     record.Cut(c.Error, MaxError),
		At:       time.Now(),
	}

	// If the list is full, a new effect name replaces only the last element. So a handler that keeps generating new
	// effect names cannot push out the earlier reports.
	kept := slices.DeleteFunc(l.mistakes[key], Mistake.hasExpired)
	if i := slices.IndexFunc(kept, func(m Mistake) bool { return m.Effect == latest.Effect }); i >= 0 {
		kept[i] = latest
	} else {
		kept = append(kept[:min(len(kept), MaxMistakeNames-1)], latest)
	}
	l.mistakes[key] = kept
}

func (m Mistake) hasExpired() bool { return time.Since(m.At) >= mistakeLifetime }

// Mistakes returns the mistakes that were reported lately, sorted by workflow.
func (l *Ledger) Mistakes() (all []Mistake) {
	l.store.Lock()
	defer l.store.Unlock()

	for key, kept := range l.mistakes {
		kept = slices.DeleteFunc(kept, Mistake.hasExpired)
		all = append(all, kept...)

		l.mistakes[key] = kept
		if len(kept) == 0 {
			delete(l.mistakes, key)
		}
	}

	slices.SortFunc(all, func(a, b Mistake) int {
		return cmp.Or(cmp.Compare(a.Workflow, b.Workflow), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Effect, b.Effect))
	})
	return all
}

// ForgetMistakes empties the list of [Ledger.Mistakes].
func (l *Ledger) ForgetMistakes() {
	l.store.Lock()
	defer l.store.Unlock()
	clear(l.mistakes)
}
