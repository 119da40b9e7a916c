package admin

import (
	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/hidden"
)

// The lists of messages have JSON fields for which Message has no exported ones. This file adds and reads them.

type hiddenEffects = hidden.Field[*delivery.Effects]

// listedMessage is a Message in the JSON of a list.
type listedMessage struct {
	Message
	delivery.Effects
}

func listed(m Message) listedMessage { return listedMessage{m, delivery.EffectsOf(&m)} }

func (l listedMessage) message() Message {
	delivery.SetEffects(&l.Message, l.Effects)
	return l.Message
}

// listedPage is the JSON of a MessagePage.
type listedPage struct {
	Messages []listedMessage `json:"messages"`
	MessagePage
}

func listedPageOf(p MessagePage) listedPage {
	l := listedPage{Messages: make([]listedMessage, len(p.Messages)), MessagePage: p}
	for i, m := range p.Messages {
		l.Messages[i] = listed(m)
	}
	return l
}

func (l listedPage) page() MessagePage {
	p := l.MessagePage
	p.Messages = make([]Message, len(l.Messages))
	for i, m := range l.Messages {
		p.Messages[i] = m.message()
	}
	return p
}

// listedStates returns the values of the filter "state".
func listedStates() []string { return append(MessageStates(), delivery.StateRepeated) }
