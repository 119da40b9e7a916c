package watermill

import (
	"testing"
	"testing/synctest"

	"github.com/ThreeDotsLabs/watermill/message"
)

// namedSubscriber has the name of another subscriber's type.
type namedSubscriber struct {
	message.Subscriber
	name string
}

func (s namedSubscriber) String() string { return s.name }

func TestEachSubscriberWithAHarmfulDefaultGetsOneWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExchange(t, nil)
		succeed := func(*message.Message) error { return nil }
		for _, name := range []string{"kafka.Subscriber", "sql.Subscriber", "amqp.Subscriber"} {
			subscriber := namedSubscriber{e.broker, name}
			e.AddConsumerHandler("ship from "+name, "orders", subscriber, succeed)
			e.AddConsumerHandler("mail from "+name, "orders", subscriber, succeed)
		}

		e.run("kettle", "kettle")
		e.wantLogged("Offsets.Initial", 1)
		e.wantLogged("tcp_keepalives_idle", 1)
		e.wantLogged("pgbouncer.ini", 1)
		e.wantLogged("\n", 2)
	})
}
