package stuck

import (
	"regexp"

	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// This file says how Kafka and NATS deliver a message again after an operator's retry, under its former id and keys.

const natsRedeliveryText = "natshook.Consume then runs it by itself. If it does not, because of the NATS consumer's " +
	"MaxDeliver or MaxAckPending, read it with nats stream get STREAM SEQUENCE; the service's log has that number. " +
	"Once the stream's duplicate window has passed, publish it again with the header Nats-Msg-Id set to its id."

// kafkaID matches the default id of a Kafka record, TOPIC/PARTITION/OFFSET.
var kafkaID = regexp.MustCompile(`^([\w.-]+)/(\d+)/(\d+)$`)

// kafkaRedeliveryText advises a reset of the offset, because a copy of the record would get another default id.
func (m *Message) kafkaRedeliveryText() shell.Text {
	position := "--topic TOPIC:PARTITION --to-offset OFFSET (the service's log has these)"
	if id := m.ID(); m.Stamp != "" && kafkaID.MatchString(id) { // An id of the program's own has no stamp.
		position = kafkaID.ReplaceAllString(id, "--topic $1:$2 --to-offset $3")
	}

	return shell.Textf("Then rewind its Kafka partition, before the topic's retention removes the record: "+
		"run %s on each slave and then on the master, wait 45 s, run kafka-consumer-groups.sh "+
		"--bootstrap-server BROKER --group GROUP --reset-offsets --execute %s and then %s on each machine. "+
		"Later records are skipped if the cluster still remembers them, "+
		"and otherwise run again with their former keys.",
		shell.Interlok("drain --force"), position, shell.Interlok("resume"))
}
