package messages

import (
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// deliverySearch looks for a text in the idempotency keys and the earlier errors of deliveries; see
// [admin.MessageQuery.Deep].
type deliverySearch struct {
	// text is the search text in lower case.
	text string
	// request is the prefix of the id of an HTTP request whose idempotency key is the search text, in lower case.
	request string
	// isEffectKey says that text looks like the idempotency key of an effect, which is a UUID of version 8; see
	// [record.Key].
	isEffectKey bool
}

func newDeliverySearch(text string) *deliverySearch {
	return &deliverySearch{
		text:        strings.ToLower(text),
		request:     strings.ToLower(delivery.EscapeKey(text)) + "@",
		isEffectKey: len(text) == 36 && text[13:15] == "-8",
	}
}

func (s *deliverySearch) isIn(text string) bool {
	return strings.Contains(strings.ToLower(text), s.text)
}

// finds reports whether the search text is an idempotency key of the message, or a part of one of its errors. It never
// searches results. lacksErrors says that the text was not found, but that the message's history was dropped.
func (s *deliverySearch) finds(m *kinds.Entry) (isFound, lacksErrors bool) {
	switch {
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
func (s *deliverySearch) findsEffect(r *record.Record) bool {
	return s.isKeyOfEffect(r) || slices.ContainsFunc(r.Effects, func(e record.Effect) bool {
		return e.State == record.EffectPermanent && s.isIn(string(e.Result))
	})
}

// isKeyOfEffect reports whether the search text is the idempotency key of one of the effects.
func (s *deliverySearch) isKeyOfEffect(r *record.Record) bool {
	return s.isEffectKey && slices.ContainsFunc(r.Effects, func(e record.Effect) bool {
		return r.KeyOf(e) == s.text
	})
}

// findsAttempt reports whether the search text is in the error of an attempt, or in the name or error of a step that
// has failed.
func (s *deliverySearch) findsAttempt(attempts []record.Attempt) bool {
	hasFailed := func(act record.Act) bool { return act.Error != "" && (s.isIn(act.Error) || s.isIn(act.Name)) }
	return slices.ContainsFunc(attempts, func(a record.Attempt) bool {
		return s.isIn(a.Error) || slices.ContainsFunc(a.Acts, hasFailed)
	})
}
