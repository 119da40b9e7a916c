package adapters

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// The kinds of consumers: a member of a Kafka group, a reader of fixed partitions, and a durable consumer of NATS.
const (
	member  = "group"
	fixed   = "fixed"
	durable = "NATS"
)

var (
	everyKind = []string{member, fixed, durable}
	kafkaOnly = []string{member, fixed}
	natsOnly  = []string{durable}
)

// operations lists what happens to a consumer. After each one, every order that was placed must have been shipped
// exactly once, and the consumer must report that it can read.
var operations = []struct {
	name  string
	kinds []string
	run   func(*trial)
}{
	{"the handler panics", everyKind, func(s *trial) {
		s.before("bad", func() error { panic("no customer") })
		s.start()
		s.place("bad")
		s.awaitTries("bad", 2)
		s.partition = 1
		s.ship("good")
		s.before("bad", nil)
	}},
	{"the topic is created late", everyKind, func(s *trial) {
		s.broker.remove()
		s.start()
		s.awaitReport(ledger.Absent, "does not exist yet")
		s.broker.create()
		s.place("first")
	}},
	{"the topic is created anew", everyKind, func(s *trial) {
		s.atEnd = true
		s.startReading()
		s.ship("old-1", "old-2")
		s.broker.remove()
		s.awaitReport(ledger.Failed, "does not exist any more")
		s.broker.create()
		s.place("new-1", "new-2", "new-3")
	}},
	{"a late commit lands in the new topic", everyKind, func(s *trial) {
		release := s.hold("old-2")
		s.start()
		s.place("old-1", "old-2")
		s.awaitTries("old-2", 1)
		s.broker.remove()
		s.broker.create()
		release()
		s.stop()
		s.place("new-1", "new-2", "new-3")
		s.start()
	}},
	{"the master dies before its first order", everyKind, func(s *trial) {
		s.broker.publish("history")
		s.atEnd = true
		s.startReading()
		s.line.setCut(true)
		s.stop()
		s.place("meanwhile")
		s.line.setCut(false)
		s.start()
	}},
	{"the broker is out of reach", everyKind, func(s *trial) {
		s.startReading()
		s.line.setCut(true)
		s.place("meanwhile")
		s.awaitReport(ledger.Failed, "")
		s.line.setCut(false)
	}},
	{"unread orders expire", everyKind, func(s *trial) {
		s.start()
		s.ship("first")
		s.stop()
		s.broker.publish("expired")
		s.place("last")
		s.broker.expire(2)
		s.start()
		if s.kind != durable { // a purge moves the position of a consumer that does not run
			s.awaitLog("topic=" + s.name + " partition=0 first=1 last=1")
		}
	}},
	{"an offset expires", []string{fixed}, offsetExpires},
	{"an offset is reset", []string{fixed}, offsetIsReset},
	{"each fetch is refused", kafkaOnly, fetchesAreRefused},
	{"another client has committed", kafkaOnly, otherClientHasCommitted},
	{"a release adds a topic", []string{member}, releaseAddsTopic},
	{"partitions are added", []string{member}, partitionsAreAdded},
	{"a pattern selects the topics", []string{member}, patternSelectsTopics},
	{"stream and consumer are edited", natsOnly, settingsAreEdited},
	{"the consumer is deleted", natsOnly, consumerIsDeleted},
	{"the consumer is paused", natsOnly, consumerIsPaused},
	{"the stream is purged", natsOnly, streamIsPurged},
	{"a message is slow", natsOnly, messageIsSlow},
	{"the service is handed over", natsOnly, serviceIsHandedOver},
	{"publishers set ids", natsOnly, publishersSetIDs},
	{"fetches hang", kafkaOnly, requestsFail(kmsg.Fetch, "fetch from", silence)},
	{"the log is corrupt", kafkaOnly, requestsFail(kmsg.Fetch, "CORRUPT_MESSAGE", corruptLog)},
	{"a partition has no leader", kafkaOnly, requestsFail(kmsg.ListOffsets, "", noLeader)},
	{"commits fail", kafkaOnly, requestsFail(kmsg.OffsetCommit, "GROUP_AUTHORIZATION_FAILED", commitDenied)},
	{"acknowledgements fail", natsOnly, acknowledgementsFail},
	{"MaxDeliver is used up", natsOnly, deliveriesAreUsedUp},
	{"a planned stop refuses the last delivery", natsOnly, lastDeliveryIsRefused},
	{"the marker of a transaction expires", kafkaOnly, markerExpires},
	{"the offset is before the log", kafkaOnly, offsetIsBeforeLog(false)},
	{"the offset is before the log, and resets to the end", kafkaOnly, offsetIsBeforeLog(true)},
	{"a consumer with a backlog is deleted", natsOnly, backlogIsDeleted("done")},
	{"a new consumer with a backlog is deleted", natsOnly, backlogIsDeleted()},
}

func TestOperator(t *testing.T) {
	system.Test(t)
	t.Parallel()
	kafka, nats, log := startKafka(t), startNATS(t), captureLog(t)
	var trials sync.WaitGroup // they mostly wait, so they all run at once
	defer trials.Wait()
	for i, operation := range operations {
		for _, kind := range operation.kinds {
			run := func(t *testing.T) {
				s := newTrial(t, kind, fmt.Sprintf("%s-%02d", strings.ToLower(kind), i), log)
				if kind == durable {
					s.broker = newStream(s, nats)
				} else {
					s.broker = newTopic(s, kafka)
				}
				s.broker.create()
				defer func() { s.stop() }()
				operation.run(s)
				s.judge()
			}
			trials.Go(func() { t.Run(operation.name+"/"+kind, run) })
		}
	}
}
