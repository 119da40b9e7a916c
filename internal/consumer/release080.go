package consumer

import (
	"errors"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

// keepOnlyCopy returns the error of a try, but as an ordinary error if the message is from NATS and is set aside. Up to
// release 0.8.0, natshook does not read Exchange.SetAside. It terminates a message after any permanent error, and a
// work queue then deletes the only copy. After an ordinary error, it lets the server deliver the message again.
func (w *Workflow) keepOnlyCopy(x *delivery.Exchange, err error) error {
	if w.adapter == "natshook" && err != nil && x.SetAside {
		return errors.New(err.Error())
	}
	return err
}
