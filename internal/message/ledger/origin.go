package ledger

import "github.com/interlok-ha/interlok-ha/internal/message/record"

// Origin returns where the message of an OpBegin comes from.
func (c *Call) Origin() record.Origin {
	sender := record.Sender{Source: record.Source(c.Mode), Fingerprint: c.Fingerprint}
	return sender.Origin()
}
