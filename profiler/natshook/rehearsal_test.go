package natshook

import (
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// answeredMsg is a message that an earlier run of its handler has acknowledged.
type answeredMsg struct {
	jetstream.Msg
	data    []byte
	headers nats.Header
}

func (m *answeredMsg) Data() []byte         { return m.data }
func (m *answeredMsg) Headers() nats.Header { return m.headers }
func (m *answeredMsg) Ack() error           { return jetstream.ErrMsgAlreadyAckd }

func TestEachRunOfARehearsalGetsItsOwnMessage(t *testing.T) {
	m := message{Msg: &answeredMsg{data: []byte("kettle"), headers: nats.Header{"Shop": {"north"}}}}
	if got := m.forHandler(false); got != m.Msg {
		t.Errorf("without a rehearsal the handler gets a %T, want the client's message", got)
	}

	first := m.forHandler(true)
	clear(first.Data())
	first.Headers().Del("Shop")

	second := m.forHandler(true)
	if string(second.Data()) != "kettle" || second.Headers().Get("Shop") != "north" {
		t.Errorf("the second run gets %q with %v, want the message as it has arrived", second.Data(), second.Headers())
	}
	if err := second.Ack(); err != nil {
		t.Errorf("the second Ack returns %v, want nil", err)
	}
}
