package notices

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

const (
	// mistakeLifetime is for how long a mistake is reported.
	mistakeLifetime = 24 * time.Hour
	// maxMistakes limits the entries of Board.mistakes. There is one entry for each workflow and kind of mistake.
	maxMistakes = 100
	// MaxMistakeNames limits the list of mistakes for one workflow and kind. The list has one mistake for each effect
	// name, so that an effect that fails all the time does not hide the failure of another effect.
	MaxMistakeNames = 10
)

// Mistake describes the latest mistake for one combination of a workflow, a kind of mistake and an effect name.
type Mistake struct {
	Kind                       call.MistakeKind
	Workflow, ID, Effect, Path string
	Cause                      string
	At                         time.Time
}

type mistakeKey struct {
	kind     call.MistakeKind
	workflow string
}

// noteMistake keeps a mistake. The caller holds b.mu.
func (b *Board) noteMistake(n *call.Mistake) {
	if b.mistakes == nil {
		b.mistakes = map[mistakeKey][]Mistake{}
	}
	key := mistakeKey{n.Kind, n.Workflow}
	if b.mistakes[key] == nil && len(b.mistakes) >= maxMistakes {
		return
	}

	latest := Mistake{
		Kind:     n.Kind,
		Workflow: n.Workflow,
		ID:       n.Message,
		Effect:   record.Cut(n.Effect, record.MaxName),
		Path:     record.Cut(n.Path, call.MaxError),
		Cause:    record.Cut(n.Cause, call.MaxError),
		At:       time.Now(),
	}

	// If the list is full, a new effect name replaces only the last element. So a handler that keeps generating new
	// effect names cannot push out the earlier reports.
	kept := slices.DeleteFunc(b.mistakes[key], Mistake.hasExpired)
	if i := slices.IndexFunc(kept, func(m Mistake) bool { return m.Effect == latest.Effect }); i >= 0 {
		kept[i] = latest
	} else {
		kept = append(kept[:min(len(kept), MaxMistakeNames-1)], latest)
	}
	b.mistakes[key] = kept
}

func (m Mistake) hasExpired() bool { return time.Since(m.At) >= mistakeLifetime }

// Mistakes returns the mistakes that were reported lately, sorted by workflow.
func (b *Board) Mistakes() (all []Mistake) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for key, kept := range b.mistakes {
		kept = slices.DeleteFunc(kept, Mistake.hasExpired)
		all = append(all, kept...)

		b.mistakes[key] = kept
		if len(kept) == 0 {
			delete(b.mistakes, key)
		}
	}

	slices.SortFunc(all, func(a, b Mistake) int {
		return cmp.Or(cmp.Compare(a.Workflow, b.Workflow), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Effect, b.Effect))
	})
	return all
}
