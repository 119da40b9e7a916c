package natshook

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// This file logs the messages that the server has removed unread. The consumer's progress shows the gaps in the
// sequence numbers. A filter leaves gaps too, so the stream's state decides whether a gap is a loss.

// gap is a range of the stream's sequence numbers that the consumer has not received.
type gap struct {
	// last is noEnd if no delivery has followed yet.
	first, last uint64
	// hadBacklog says that messages which were waiting for the consumer have vanished with this gap.
	hadBacklog bool
	// predecessor is the creation time of the consumer whose deletion has left the gap, or else zero.
	predecessor time.Time
}

// noEnd is the value of gap.last while the end of the gap is not known.
const noEnd = math.MaxUint64

// progress collects the gaps between two checks.
type progress struct {
	// latest is the position of the newest message that has been delivered, and backlog is how many waited behind it.
	latest  jetstream.SequencePair
	backlog uint64
	gaps    []gap
	// expectsGaps says that the consumer has a filter, so that skipped sequence numbers are normal. Such a gap is then
	// recorded only if the backlog has shrunk too. Checking a gap needs a request for the stream's state, which the
	// program may not be permitted to send. The refusal would reach its error handler, and stay in its LastError.
	expectsGaps bool
}

// noteDelivery records a delivery. It records a gap only between two consecutive deliveries, because otherwise another
// client may have received the missing messages.
func (p *progress) noteDelivery(meta *jetstream.MsgMetadata) {
	before := p.latest
	now := meta.Sequence
	inARow := now.Consumer == before.Consumer+1

	// A redelivery gets a new number in the consumer's sequence, but does not advance in the stream.
	if meta.NumDelivered > 1 {
		if inARow {
			p.latest.Consumer++
		}
		return
	}

	skipsMessages := before.Consumer > 0 && now.Stream > before.Stream+1
	if inARow && skipsMessages {
		lostBacklog := meta.NumPending+1 < p.backlog // this delivery accounts for only one waiting message
		if lostBacklog || !p.expectsGaps {
			p.gaps = append(p.gaps, gap{first: before.Stream + 1, last: now.Stream - 1, hadBacklog: lostBacklog})
		}
	}

	p.latest = now
	p.backlog = meta.NumPending
}

// noteCheck compares the state of the consumer with its state at the previous check, which is nil at the first. It
// records a gap if the consumer was created anew, or if its backlog has shrunk without a delivery. If the server has
// counted deliveries that this client has not seen, it only adopts the server's position.
func (p *progress) noteCheck(old, now *jetstream.ConsumerInfo) {
	ahead := gap{first: p.latest.Stream + 1, last: noEnd, hadBacklog: now.NumPending < p.backlog}
	switch {
	case old == nil:
		p.beginAt(now)
	case !now.Created.Equal(old.Created):
		ahead.predecessor = old.Created
		p.gaps = append(p.gaps, ahead)
		p.beginAt(now)
	case !haveSameFilter(old, now): // Either filter may explain the gaps.
		p.gaps = nil
		p.beginAt(now)
	case now.Cluster != nil && now.Cluster.Leader == "": // Only the consumer's leader counts its backlog.
	case now.Delivered.Consumer != p.latest.Consumer:
		p.beginAt(now)
	default:
		p.backlog = now.NumPending
		if ahead.hadBacklog {
			p.gaps = append(p.gaps, ahead)
		}
	}
}

// beginAt continues from the position and the backlog that the server reports for the consumer.
func (p *progress) beginAt(info *jetstream.ConsumerInfo) {
	p.latest = jetstream.SequencePair{Consumer: info.Delivered.Consumer, Stream: info.Delivered.Stream}
	p.backlog = info.NumPending
	p.expectsGaps = !filterOf(&info.Config).covers(everything)
}

const (
	removedUnread  = "natshook: the server has removed messages that were never read; "
	lostToLimits   = removedUnread + "check the stream's limits"
	lostToDeletion = removedUnread + "the consumer was deleted, and the stream has interest retention"
)

// loss returns the part of the gap whose messages the server has removed unread, with the text for the log. The text is
// empty if the stream's state shows no loss. readsAll says that the consumer's filter selects every message of the
// stream.
func (g gap) loss(stream *jetstream.StreamInfo, readsAll bool) (_ gap, text string) {
	state := &stream.State
	wasDeleted := !g.predecessor.IsZero()
	if wasDeleted && stream.Created.After(g.predecessor) { // A new stream uses the same numbers again.
		g.first = 1
	}

	lostInterest := wasDeleted && stream.Config.Retention == jetstream.InterestPolicy
	// A limit for each subject removes messages from the middle of a stream, and so does interest retention.
	hasHoles := state.NumDeleted > 0 && stream.Config.Mirror == nil
	switch {
	case hasHoles && lostInterest:
		g.last = state.LastSeq
	case !hasHoles || g.last == noEnd:
		g.last = min(g.last, max(state.FirstSeq, 1)-1)
	}

	switch {
	case g.last < g.first:
		return g, ""
	case lostInterest && readsAll && !hasHoles:
		return g, lostToDeletion
	case lostInterest:
		return g, lostToDeletion + "; this concerns those that match its filter, and that no other consumer has kept"
	case readsAll, g.hadBacklog:
		return g, lostToLimits
	}
	return g, ""
}

// logLosses logs the messages that the server has removed unread. It finds them by comparing the collected gaps in the
// sequence numbers with the stream's state, in one request.
func (d *durable) logLosses(ctx context.Context) {
	gaps := d.progress.gaps
	d.progress.gaps = nil
	if len(gaps) == 0 || d.info.Config.DeliverPolicy == jetstream.DeliverLastPerSubjectPolicy {
		return
	}

	stream, err := d.streamInfo(ctx)
	if err != nil {
		d.log.Warn("natshook: messages may have been removed unread, but the stream's state is not available",
			"first", gaps[0].first, "error", err)
		return
	}

	readsAll := filterOf(&d.info.Config).coversStream(&stream.Config)
	for _, g := range gaps {
		if lost, text := g.loss(stream, readsAll); text != "" {
			d.log.Error(text, "first", lost.first, "last", lost.last)
			d.progress.latest.Stream = max(d.progress.latest.Stream, lost.last) // The loss is then logged only once.
		}
	}
}

// streamInfo requests the stream's state. It does not repeat a request that was denied, because each one would delay
// the messages until its timeout.
func (d *durable) streamInfo(ctx context.Context) (*jetstream.StreamInfo, error) {
	if errors.Is(d.streamErr, nats.ErrPermissionViolation) {
		return nil, d.streamErr
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ackTimeout)
	defer cancel()

	earlier := d.js.Conn().LastError()
	stream, err := d.js.Stream(ctx, d.stream)
	d.streamErr = d.explainTimeout(err, earlier)
	if d.streamErr != nil {
		return nil, d.streamErr
	}
	return stream.CachedInfo(), nil
}
