package stuck

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// source has the facts about a message's source that decide which remedies apply.
type source struct {
	origin record.Origin
	// isKafka and isNATS name the broker. Only a master recognises NATS, so a broker with neither may be NATS too.
	isKafka, isNATS bool
	// stamp is empty if the program has chosen the id.
	stamp string
	// inner is a message that the handler has delivered, and that has failed. Its id is empty if none is known.
	inner record.Inner
	// hasParts says that a part of profiler.Each has begun, so that a retry skips the parts that are done.
	hasParts bool
	// hasSentNoRow says that each part that has begun was rejected before it could reach a receiver. hasDoneNothing
	// says that no effect has begun beside those parts either.
	hasSentNoRow, hasDoneNothing bool
}

func (m *Message) source() source {
	hasSentNoRow, hasOtherEffects := m.summarizeRows()
	return source{
		origin:   m.Origin(),
		isKafka:  m.Source == record.Ordered,
		isNATS:   m.Source == record.Repeats && m.Redelivery > 0,
		stamp:    m.Stamp,
		inner:    m.FailedInner,
		hasParts: m.HasCheckpoint(),

		hasSentNoRow:   hasSentNoRow,
		hasDoneNothing: hasSentNoRow && !hasOtherEffects,
	}
}

// summarizeRows reports whether parts have begun of which none can have reached a receiver, and whether the handler has
// begun other effects. A row may have reached its receiver in an earlier try, or through an effect inside it.
func (m *Message) summarizeRows() (hasSentNoRow, hasOtherEffects bool) {
	checkpoints := m.Checkpoints
	counts := m.CountParts(checkpoints...)
	if counts == nil || counts.Done+counts.Open > 0 {
		return false, false
	}

	for _, e := range m.Effects {
		isPart := slices.ContainsFunc(checkpoints, func(p *record.Checkpoint) bool { return p.Name == e.Name })
		switch {
		case e.Nested, isPart && e.Tries > 1:
			return false, false
		case !isPart:
			hasOtherEffects = true
		}
	}
	return true, hasOtherEffects
}

func (s source) innerName() string {
	if s.inner.ID == "" {
		return "a message inside it"
	}
	return messageName(s.inner.ID, s.inner.Workflow)
}

func (s source) mayBeNATS() bool { return s.origin == record.FromBroker && !s.isKafka }

// idOf returns the id of the message with this key.
func idOf(key, workflow string) string { return codec.IDIn(key, workflow, "") }

// kafkaID matches the default id of a Kafka record, TOPIC/PARTITION/OFFSET.
var kafkaID = regexp.MustCompile(`^([\w.-]+)/(\d+)/(\d+)$`)

// fileID matches the id NAME@HASH that folder.Consume gives to a file.
var fileID = regexp.MustCompile(`(?s)^([^/]+)@([0-9a-f]{24})$`)

// errorPath returns where folder.Consume keeps the file of a failed message, or "" if the message is not a file. The
// record does not say that, but the hash of a file begins with a hash of its name.
func errorPath(key, workflow string) string {
	match := fileID.FindStringSubmatch(idOf(key, workflow))
	if match == nil {
		return ""
	}

	name := match[1]
	hash := match[2]
	isAltered := strings.Contains(name, "?") // The id has that for bytes that are not UTF-8.
	if !isAltered && !strings.HasPrefix(hash, fmt.Sprintf("%.4x", sha256.Sum256([]byte(name)))) {
		return ""
	}
	return "error/" + hash + "/" + name
}
