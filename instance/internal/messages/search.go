package messages

import (
	"slices"
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

// deepSearch looks for a text in the idempotency keys and the earlier errors of messages; see
// [admin.MessageQuery.Deep].
type deepSearch struct {
	// text is the search text in lower case.
	text string
	// request is the prefix of the id of an HTTP request whose idempotency key is the search text, in lower case.
	request string
	// run is the key of the run that would own a step whose idempotency key is the search text. It may be empty.
	run string
	// isEffectKey says that text looks like the idempotency key of an effect, which is a UUID of version 8; see
	// [record.Key].
	isEffectKey bool
	blocks      func() cachetypes.Blocks
}

func (a *API) newDeepSearch(text string) *deepSearch {
	s := &deepSearch{
		text:        strings.ToLower(text),
		request:     strings.ToLower(delivery.EscapeKey(text)) + "@",
		isEffectKey: len(text) == 36 && text[13:15] == "-8",
		blocks:      sync.OnceValue(a.entries.Blocks),
	}
	if run, step := runs.SplitStepKey(text); strings.Contains(step, "#") {
		s.run = run
	}
	return s
}

func (s *deepSearch) isIn(text string) bool { return strings.Contains(strings.ToLower(text), s.text) }

// finds reports whether the search text is an idempotency key of the message, or a part of one of its errors. It never
// searches results. lacksErrors says that the text was not found, but that the message's history was dropped.
func (s *deepSearch) finds(m *codec.Envelope) (isFound, lacksErrors bool) {
	switch {
	case !m.IsMessage(): // The idempotency key of a step contains the key of its run.
		return strings.EqualFold(m.ID, s.run) || runs.PeekJournal(m, s.blocks).HasError(s.isIn), false
	case !m.IsDelivery():
		return false, false
	case strings.HasPrefix(strings.ToLower(m.ID), s.request): // The id of an HTTP request begins with its key.
		return true, false
	case m.HasSucceededAtOnce() && !s.isEffectKey: // This spares a search the journals of nearly all messages.
		return false, false
	}

	r := m.Record()
	if s.findsEffect(&r) {
		return true, false
	}
	if r.EncodedStory == nil {
		return false, false
	}

	story := codec.StoryOf(&r)
	isFound = s.findsAttempt(story.Attempts)
	return isFound, !isFound && story.Dropped
}

// findsEffect reports whether the search text is the idempotency key of one of the effects, or a part of its permanent
// error.
func (s *deepSearch) findsEffect(r *record.Record) bool {
	return s.isKeyOfEffect(r) || slices.ContainsFunc(r.Effects, func(e record.Effect) bool {
		return e.State == record.EffectPermanent && s.isIn(string(e.Result))
	})
}

// isKeyOfEffect reports whether the search text is the idempotency key of one of the effects.
func (s *deepSearch) isKeyOfEffect(r *record.Record) bool {
	return s.isEffectKey && slices.ContainsFunc(r.Effects, func(e record.Effect) bool {
		return r.KeyOf(e) == s.text
	})
}

// findsAttempt reports whether the search text is in the error of an attempt, or in the name or error of a step that
// has failed.
func (s *deepSearch) findsAttempt(attempts []record.Attempt) bool {
	hasFailed := func(act record.Act) bool { return act.Error != "" && (s.isIn(act.Error) || s.isIn(act.Name)) }
	return slices.ContainsFunc(attempts, func(a record.Attempt) bool {
		return s.isIn(a.Error) || slices.ContainsFunc(a.Acts, hasFailed)
	})
}
