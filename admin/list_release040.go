package admin

import (
	"context"
	"fmt"
	"iter"
	"strings"
)

// Instances up to release 0.4.0 cannot filter changes by prefix, or sort a long list of messages. This file does both
// in the client.

// lacksParameter reports whether an instance has rejected a request because it does not know this parameter.
func lacksParameter(err error, name string) bool {
	return KindOf(err) == KindUsage && strings.HasPrefix(err.Error(),
		fmt.Sprintf("the parameter %q is not known", name))
}

// filterChanges yields the errors, and the changes of the keys that begin with prefix.
func filterChanges(all iter.Seq2[CacheChange, error], prefix string, yield func(CacheChange, error) bool) {
	for change, err := range all {
		if (err != nil || change.matchesPrefix(prefix)) && !yield(change, err) {
			return
		}
	}
}

// sortMessages fetches all messages that match q, visits the q.Limit newest, and returns the number of matches.
func (c *Client) sortMessages(ctx context.Context, q MessageQuery, visit func(Message)) (int, error) {
	var newest []Message
	trim := func() {
		SortMessages(newest)
		newest = newest[:min(len(newest), q.Limit)]
	}

	matches, err := c.streamMessages(ctx, q.requestPath(messagesAll), func(m Message) {
		newest = append(newest, m)
		if len(newest)/2 > q.Limit {
			trim()
		}
	})

	trim()
	for _, m := range newest {
		visit(m)
	}
	return matches, err
}
