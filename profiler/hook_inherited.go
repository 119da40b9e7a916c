package profiler

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// Unfinished is a message that a previous master, or an earlier run of this program, has left in flight.
type Unfinished struct {
	ID        string
	Workflow  string
	Step      string    // the last step that it reached
	Attempts  int       // how often its workflow has begun
	Started   time.Time // when its last attempt began
	Published []string  // the producers that have published it
	Doubt     []string  // the producers that may have published it
	Diverged  bool      // whether the other master of a split had it too, so that any producer may have published it
	Payload   []byte    // nil unless both Config.Payload and the setting failover.profiler.payload were true
	// Unsure is true if the receiver must be asked before the message is repeated, which the API calls "check".
	// Doubt can be empty then, for example because this instance was away when the last master died.
	Unsure bool
	// Parcels lists the ids under which producers of the message have published, where those differ
	// from ID, such as the parcels of an order. It has the last 256. The workflow may have been about to send more, so
	// a message with parcels is Unsure even if it is published. [Dedupe] skips those that were sent with [Fence].
	Parcels []string
}

// Inherited returns the messages that are in flight although nobody processes them, the oldest first. Pass each one
// to its workflow again before you accept new messages. Runs of package flow are left out, because they resume by
// themselves. So is a message that has failed, even if it was inherited. In warm standby, Inherited first waits until
// the instance is master.
//
// It is for a command of `interlok-ha run`. A program with package node or ha calls Master.InFlight instead.
// For the messages of [Step.Deliver], use [Step.Resume].
func Inherited(ctx context.Context) ([]Unfinished, error) {
	list, err := inherited(ctx)
	if err != nil {
		return nil, fmt.Errorf("profiler: list the inherited messages: %w", err)
	}
	slices.SortStableFunc(list, func(a, b Unfinished) int { return a.Started.Compare(b.Started) })
	return list, nil
}

func inherited(ctx context.Context) (list []Unfinished, _ error) {
	if stream.Socket() == "" {
		return nil, errors.New(needsInstance)
	}
	if stream.Standby() {
		if err := awaitMastership(ctx); err != nil {
			return nil, err
		}
	}

	for query := (url.Values{"limit": {"10000"}}); ; {
		var page struct {
			Entries            []inFlightEntry
			Next, NextEncoding string
		}
		if err := getJSON(ctx, stream.Socket(), "/v1/in-flight?"+query.Encode(), &page); err != nil {
			return nil, err
		}

		for _, e := range page.Entries {
			switch e.Todo {
			case "":
				return nil, errors.New("the instance is not master")
			case "wait", "retry", "look": // it is being processed, is a run of package flow, or is no message
				continue
			}

			m, err := e.messageWithPayload(ctx)
			if err != nil {
				return nil, fmt.Errorf("read %.64q: %w", e.Key, err)
			}
			list = append(list, m)
		}

		if page.Next == "" {
			return list, nil
		}
		query.Set("after", page.Next)
		query.Set("afterEncoding", page.NextEncoding)
	}
}

// inFlightEntry is an entry of GET /v1/in-flight.
type inFlightEntry struct {
	Unfinished
	Key, KeyEncoding string
	Todo             string
	Orphan           *struct{}
}

// message returns the message without its payload.
func (e inFlightEntry) message() (Unfinished, error) {
	m := e.Unfinished
	id, err := decodeText(e.Key, e.KeyEncoding)
	m.ID = string(id)
	m.Diverged = e.Orphan != nil
	m.Unsure = e.Todo == "check"
	return m, err
}

// messageWithPayload returns the message with its payload, which the list does not contain.
func (e inFlightEntry) messageWithPayload(ctx context.Context) (Unfinished, error) {
	m, err := e.message()
	if err != nil {
		return m, err
	}

	var item struct {
		Message struct{ Payload, PayloadEncoding string }
	}
	err = getJSON(ctx, stream.Socket(), entryPath(m.ID), &item)
	if missing, ok := errors.AsType[*stream.Error](err); ok && missing.Kind == "unknown" {
		return m, nil // the entry was removed since it was listed
	}

	if err == nil && item.Message.Payload != "" {
		m.Payload, err = decodeText(item.Message.Payload, item.Message.PayloadEncoding)
	}
	return m, err
}

// entryPath returns the path in the HTTP API of a message's entry in the cache.
func entryPath(id string) string {
	return "/v1/cache/FAILOVER_CACHE/" + strings.ReplaceAll(url.PathEscape(id), ".", "%2E")
}

func decodeText(text, encoding string) ([]byte, error) {
	if encoding == "base64" {
		return base64.StdEncoding.DecodeString(text)
	}
	return []byte(text), nil
}

func getJSON(ctx context.Context, socket, path string, into any) error {
	body, err := stream.Get(ctx, socket, path)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}
