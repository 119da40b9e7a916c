package natshook

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// forHandler returns the message that the handler gets. In a rehearsal each run gets its own content, which it may
// change.
func (m message) forHandler(isRehearsed bool) jetstream.Msg {
	if !isRehearsed {
		return m.Msg
	}

	own := rehearsedMsg{Msg: m.Msg, data: bytes.Clone(m.Data()), headers: nats.Header{}}
	for name, values := range m.Headers() {
		own.headers[name] = slices.Clone(values)
	}
	return own
}

// rehearsedMsg is the message of one run. A handler may end its message itself, so doing that again is no error.
type rehearsedMsg struct {
	jetstream.Msg
	data    []byte
	headers nats.Header
}

func (m rehearsedMsg) Data() []byte         { return m.data }
func (m rehearsedMsg) Headers() nats.Header { return m.headers }

func (m rehearsedMsg) Ack() error        { return unlessAnswered(m.Msg.Ack()) }
func (m rehearsedMsg) Term() error       { return unlessAnswered(m.Msg.Term()) }
func (m rehearsedMsg) InProgress() error { return unlessAnswered(m.Msg.InProgress()) }

func (m rehearsedMsg) DoubleAck(ctx context.Context) error {
	return unlessAnswered(m.Msg.DoubleAck(ctx))
}

func (m rehearsedMsg) TermWithReason(reason string) error {
	return unlessAnswered(m.Msg.TermWithReason(reason))
}

// unlessAnswered returns err, or nil if that only says that the message has been answered before.
func unlessAnswered(err error) error {
	if errors.Is(err, jetstream.ErrMsgAlreadyAckd) {
		return nil
	}
	return err
}
