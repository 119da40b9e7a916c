package watermill

import (
	"context"
	"errors"

	"github.com/ThreeDotsLabs/watermill/message"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

// This file publishes the messages that a handler returns. Handlers pick new UUIDs in each try, so a consumer could not
// recognise a repeated publish. One effect therefore stores the messages, and a second one publishes them. The names of
// both effects and the form of output are stored, and must never change.

const (
	// maxOutput is the size up to which a handler's messages are stored. They take a third more in JSON, and share
	// 64 KiB with the results of the handler's effects.
	maxOutput = 32 << 10
	// reservedRoom is the room for results that the messages leave to the rest of output, and to the publish.
	reservedRoom = 256
	// messageOverhead and entryOverhead are what a message and an entry of its metadata add to that size.
	messageOverhead, entryOverhead = 36, 10
	// correlationID is the key of the metadata that the middleware CorrelationID sets.
	correlationID = "correlation_id"
)

// output is what a handler has returned in the first try that has come so far.
type output struct {
	Count int `json:"count"`
	// Messages is empty if they exceed maxOutput, or the room for results.
	Messages []storedMessage `json:"messages,omitempty"`
}

// storedMessage has bytes in place of strings, because JSON would change a text that is not UTF-8.
type storedMessage struct {
	UUID     []byte      `json:"uuid"`
	Metadata [][2][]byte `json:"metadata"`
	Payload  []byte      `json:"payload"`
}

var errOutputGone = errors.New("the handler has returned no messages, but those of an earlier try were too large to " +
	"store, and may not have been published; return them in each try")

// hasPublisher reports whether the handler in ctx may return messages. Its topic may be empty even then.
func hasPublisher(ctx context.Context) bool {
	name := message.PublisherNameFromCtx(ctx)
	return name != "" && name != "message.disabledPublisher" && name != "<nil>"
}

// publish publishes the messages that the handler has returned, now or in an earlier try.
func (t *try) publish(ctx context.Context, out []*message.Message) error {
	if !hasPublisher(ctx) {
		return message.ErrOutputInNoPublisherHandler
	}

	first, err := profiler.Effect(ctx, "watermill.output", "", func(context.Context, string) (output, error) {
		return outputOf(out, min(maxOutput, (adapter.ResultRoom(ctx)-reservedRoom)*3/4)), nil
	})
	if err != nil || first.Count+len(out) == 0 {
		return err
	}

	_, err = profiler.Effect(ctx, "watermill.publish", "", func(ctx context.Context, _ string) (int, error) {
		messages := first.messagesOr(out)
		if len(messages) == 0 {
			return 0, profiler.Permanent(errOutputGone)
		}

		for i, m := range messages {
			m.SetContext(ctx)
			if i < len(out) {
				m.SetContext(outputContext{ctx, context.WithoutCancel(out[i].Context())})
			}
			if id := t.msg.Metadata.Get(correlationID); id != "" && m.Metadata.Get(correlationID) == "" {
				m.Metadata.Set(correlationID, id)
			}
		}
		return len(messages), t.publisher.Publish(message.PublishTopicFromCtx(ctx), messages...)
	})
	return err
}

// outputContext is the context of a publish, with the values of a returned message, such as its trace.
type outputContext struct {
	context.Context
	values context.Context
}

func (c outputContext) Value(key any) any {
	if v := c.values.Value(key); v != nil {
		return v
	}
	return c.Context.Value(key)
}

// outputOf returns a handler's messages as they are stored. It only counts them if their size exceeds limit.
func outputOf(out []*message.Message, limit int) output {
	o := output{Count: len(out)}
	size := 0
	for _, m := range out {
		stored := storedMessage{UUID: []byte(m.UUID), Payload: m.Payload}
		size += messageOverhead + len(m.UUID) + len(m.Payload)
		for key, value := range m.Metadata {
			stored.Metadata = append(stored.Metadata, [2][]byte{[]byte(key), []byte(value)})
			size += entryOverhead + len(key) + len(value)
		}

		if size > limit {
			return output{Count: len(out)}
		}
		o.Messages = append(o.Messages, stored)
	}
	return o
}

// messagesOr returns the stored messages, or copies of out if there are none.
func (o output) messagesOr(out []*message.Message) (messages []*message.Message) {
	if len(o.Messages) == 0 {
		for _, m := range out {
			messages = append(messages, m.Copy())
		}
		return messages
	}

	for _, stored := range o.Messages {
		m := message.NewMessage(string(stored.UUID), stored.Payload)
		for _, entry := range stored.Metadata {
			m.Metadata.Set(string(entry[0]), string(entry[1]))
		}
		messages = append(messages, m)
	}
	return messages
}
