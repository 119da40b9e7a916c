package natshook

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// idleTime is how long a consumer that has reached its MaxAckPending may go without an acknowledgement before it counts
// as blocked. It is longer than the usual pauses of a failing message, during which the server may hold the other
// messages back.
const idleTime = 20 * time.Second

// ackWatch detects that the server waits in vain for acknowledgements. Requests for messages still succeed then.
type ackWatch struct {
	// mu guards the fields below.
	mu sync.Mutex
	// at is the time of the latest answer to the server, and err is its error.
	at  time.Time
	err error
}

// note records that the program has answered a message, for example with an acknowledgement, and err is the error of
// sending that answer. deliveries is how often the server has delivered the message. An error at the first delivery is
// ignored, because a single answer may get lost.
func (a *ackWatch) note(deliveries uint64, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.at = time.Now()
	if err == nil || deliveries > 1 {
		a.err = err
	}
}

// check returns why the consumer does not advance, or nil. isBusy says whether a message is being handled.
func (a *ackWatch) check(info *jetstream.ConsumerInfo, isBusy bool) error {
	a.mu.Lock()
	defer a.mu.Unlock()

	limit := info.Config.MaxAckPending
	holdsBack := info.NumPending > 0 && limit > 0 && info.NumAckPending >= limit
	isBlocked := holdsBack && !isBusy && time.Since(a.at) > idleTime

	switch {
	case a.err != nil && info.NumAckPending > 0:
		return fmt.Errorf("acknowledge a message of the consumer %s: %w", info.Name, a.err)
	case isBlocked && len(info.Config.BackOff) > 0:
		return fmt.Errorf("the consumer %s has reached its MaxAckPending of %d with messages that wait for their "+
			"BackOff of up to %s, and all later ones wait too", info.Name, limit, slices.Max(info.Config.BackOff))
	case isBlocked:
		return fmt.Errorf("the consumer %s has reached its MaxAckPending of %d with messages that this program is not "+
			"handling; they come again after their pause, or the AckWait of %s", info.Name, limit, info.Config.AckWait)
	}
	return nil
}
