package franz

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

const (
	maxID      = 700 // the greatest length of a message's id, in bytes
	firstPause = time.Second
	maxPause   = 16 * time.Second
)

// Options configures [Consume].
type Options struct {
	// ID returns the id of a record's message. Records with the same id are handled once, so an id that the producer
	// has chosen also covers a record that was sent twice. If ID is nil or returns "", the id is that of [ID]. An id
	// that is not UTF-8 or exceeds 700 bytes is replaced by its SHA-256.
	ID func(*kgo.Record) string
}

// Consume passes each record to [profiler.Step.Deliver] until ctx ends, so that fn can call [profiler.Effect]. It
// commits the offset of a record only when that is done, has failed permanently, or was cancelled by an operator.
//
// Each partition has one goroutine, so fn must be safe for concurrent use. A record that fails is tried again after
// pauses of 1 to 16 s, and delays only its own partition. When ctx ends, Consume lets the calls of fn finish, commits,
// and returns nil. It returns an error only if it cannot begin, and logs all others with package slog.
//
// Consume creates and closes its client, and in warm standby first waits for mastership. opts must name the brokers,
// and what to read in one of two ways:
//
//   - With kgo.ConsumerGroup and kgo.ConsumeTopics, it joins the group. The default kgo.InstanceID is CLUSTER.WORKFLOW,
//     so that a new master replaces the old one at once.
//   - With kgo.ConsumePartitions, it reads these partitions, and stores its offsets in the kgo.ConsumerGroup without
//     joining it. The default group is CLUSTER.WORKFLOW. The given offsets apply only until the first commit.
//
// Unless opts say otherwise, Consume reads only committed records. It refuses the options for automatic commits, and a
// kgo.TransactionalID: run a whole transaction inside one effect, with a client of its own.
func Consume(
	ctx context.Context, step *profiler.Step, o Options, fn func(context.Context, *kgo.Record) error, opts ...kgo.Opt,
) error {
	c := &consumer{Options: o, step: step, fn: fn, partitions: map[partitionName]*partition{}}
	if err := c.connect(ctx, opts); err != nil {
		if ctx.Err() != nil {
			return nil //nolint:nilerr // a cancel is no error
		}
		return fmt.Errorf("franz: consume: %w", err)
	}
	defer c.client.CloseAllowingRebalance()
	leave, err := c.claimMembership()
	if err != nil {
		return fmt.Errorf("franz: consume: %w", err)
	}
	defer leave()
	if !c.retry(ctx, "franz: consuming cannot begin yet", func() error { return c.begin(ctx) }) {
		return nil
	}
	var commits sync.WaitGroup
	commits.Go(func() { c.commitRegularly(ctx) })
	for ctx.Err() == nil {
		c.client.PollFetches(ctx).EachPartition(func(p kgo.FetchTopicPartition) {
			if p.Err != nil && ctx.Err() == nil {
				c.log.Warn("franz: a fetch has failed", "topic", p.Topic, "partition", p.Partition, "error", p.Err)
			}
			c.add(ctx, partitionName{p.Topic, p.Partition}, p.Records)
		})
		c.client.AllowRebalance()
	}
	commits.Wait()
	c.release(context.WithoutCancel(ctx), func(partitionName) bool { return true }, true)
	return nil
}

type consumer struct {
	Options
	step *profiler.Step
	fn   func(context.Context, *kgo.Record) error

	// These fields are set by connect.
	log    *slog.Logger
	client *kgo.Client
	group  string
	fixed  map[string]map[int32]kgo.Offset // nil if the client joins the group

	committing sync.Mutex // is held during a commit, so that none follows the release of its partitions

	mu         sync.Mutex // guards partitions, and the fields of each that say so
	partitions map[partitionName]*partition
}

// deliver reports whether the record has ended, or returns false when ctx ends. A try that has begun is not
// interrupted, so that a planned stop or a rebalance repeats nothing.
func (c *consumer) deliver(ctx context.Context, r *kgo.Record) bool {
	id := c.idOf(r)
	return c.retry(ctx, "franz: a record has failed, and is tried again", func() error {
		x := &delivery.Exchange{Stamp: stampOf(r, id), Ordered: true}
		try := delivery.WithExchange(context.WithoutCancel(ctx), x)
		err := c.step.Deliver(try, id, func(ctx context.Context) error {
			own := *r // a handler that produces the record again changes its position
			return c.fn(ctx, &own)
		})
		if profiler.IsPermanent(err) && !errors.Is(err, delivery.ErrUnrecorded) {
			c.log.Warn("franz: a record has failed for good, and is passed over", "id", id, "error", err)
			return nil
		}
		return err
	}, "id", id)
}

// idOf returns an id that Deliver accepts. A record with any other would block its partition, and could not be
// cancelled.
func (c *consumer) idOf(r *kgo.Record) string {
	var id string
	if c.ID != nil {
		id = c.ID(r)
	}
	switch {
	case id == "":
		return ID(r)
	case len(id) > maxID || !utf8.ValidString(id):
		return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(id)))
	}
	return id
}

// retry calls try until it succeeds, and logs each error with the message and its attributes. It returns false if ctx
// ends first.
func (c *consumer) retry(ctx context.Context, message string, try func() error, attributes ...any) bool {
	for pause := firstPause; ctx.Err() == nil; pause = min(2*pause, maxPause) {
		err := try()
		if err == nil {
			return true
		}
		if ctx.Err() == nil {
			c.log.With(attributes...).Warn(message, "error", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
	return false
}
