package protocol

import (
	"errors"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// unsignedReporter is a codec that refuses the same packets as another, and reports those that only lack a signature.
type unsignedReporter struct {
	signed, plain *heartbeat.Codec
	report        func(*heartbeat.Packet)
}

// Open implements listen.Codec.
func (r unsignedReporter) Open(b []byte, p *heartbeat.Packet) error {
	err := r.signed.Open(b, p)
	if r.report != nil && errors.Is(err, heartbeat.ErrUnsigned) && r.plain.Open(b, p) == nil {
		r.report(p)
	}
	return err
}
