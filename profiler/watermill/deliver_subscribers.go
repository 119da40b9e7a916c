package watermill

import (
	"context"
	"log/slog"
	"sync"

	"github.com/ThreeDotsLabs/watermill/message"
)

// This file warns of the subscribers whose defaults lose work at a takeover. A middleware sees only the name of a
// subscriber's type, and only in the context of a message.

// subscriberWarnings has the warning for each of those names.
var subscriberWarnings = map[string]string{
	"kafka.Subscriber": "by default, a takeover skips the waiting records of each Kafka partition that has no " +
		"committed offset; set Consumer.Offsets.Initial to sarama.OffsetOldest in each subscriber's " +
		"OverwriteSaramaConfig; partitions without a commit are then read from their beginning",
	"sql.Subscriber": "by default, a dead machine's transaction on PostgreSQL blocks the next master for two hours; " +
		"add tcp_keepalives_idle=10&tcp_keepalives_interval=5&tcp_user_timeout=25000 to the query of each " +
		"subscriber's PostgreSQL URL, or set these three with ALTER ROLE; PgBouncer refuses them in a URL, so " +
		"behind it set tcp_keepidle=10, tcp_keepintvl=5 and tcp_user_timeout=25000 in pgbouncer.ini instead",
}

// subscribers has the names of the subscribers of which one Deliver has warned.
type subscribers struct{ warned sync.Map }

// check logs the warning for the subscriber of a message's context, unless another handler has done that.
func (s *subscribers) check(ctx context.Context, workflow string) {
	name := message.SubscriberNameFromCtx(ctx)
	warning, isKnown := subscriberWarnings[name]
	if !isKnown {
		return
	}

	if _, hasWarned := s.warned.LoadOrStore(name, true); !hasWarned {
		slog.Warn("watermill: "+warning+"; Deliver cannot see that setting, so this line appears in any case",
			"workflow", workflow, "subscriber", name)
	}
}
