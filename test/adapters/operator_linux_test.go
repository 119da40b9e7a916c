package adapters

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// The kinds of consumers: a member of a Kafka group, a reader of fixed partitions, and a durable consumer of NATS.
const (
	member  = "group"
	fixed   = "fixed"
	durable = "NATS"
	// serverSide is a member with the group protocol of Kafka 4. It runs only with -full.
	serverSide = "server-side"
)

var (
	everyKind = []string{member, serverSide, fixed, durable}
	kafkaOnly = []string{member, serverSide, fixed}
	members   = []string{member, serverSide}
	natsOnly  = []string{durable}
)

type operation struct {
	name  string
	kinds []string
	run   func(*trial)
}

// operations lists what happens to a consumer. After each one, every order that was placed must have been shipped
// exactly once, and the consumer must report that it can read.
var operations = []operation{
	{"an order overtakes a failing one", natsOnly, func(s *trial) {
		s.before("bad", func() error { return errCarrierDown })
		s.start()
		s.place("bad")
		s.awaitTries("bad", 2)
		s.ship("good")
		s.before("bad", nil)
	}},
	{"the handler is rehearsed", everyKind, func(s *trial) {
		s.ledger.Rehearse()
		s.start()
		s.ship("first")
		s.awaitTries("first", 2)
	}},
	{"the topic is created late", everyKind, func(s *trial) {
		s.broker.remove()
		s.start()
		s.awaitReport(call.Absent, "does not exist yet")
		s.broker.create()
		s.place("first")
	}},
	{"the topic is created anew", everyKind, func(s *trial) {
		s.atEnd = true
		s.startReading()
		s.ship("old-1", "old-2")
		s.broker.remove()
		s.awaitReport(call.Unreadable, "does not exist any more")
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
		s.skipHistory()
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
		s.awaitReport(call.Unreadable, "")
		s.line.setCut(false)
	}},
	{"unread orders expire", everyKind, func(s *trial) {
		if s.kind == durable { // a cluster confirms a purge that the consumer's leader may not have applied yet
			ownNATS(s, 1, "")
		}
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
	{"a release adds a topic", members, releaseAddsTopic},
	{"partitions are added", members, partitionsAreAdded},
	{"a pattern selects the topics", members, patternSelectsTopics},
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
	{"a pattern loses access", members, patternLosesAccess},
	{"a pattern loses its topic", members, patternLosesTopic},
	{"a server freezes, and the client pings it", natsOnly, pingedServerFreezes},
	{"the password is wrong for a while", natsOnly, passwordIsWrong},
	{"the connection gives up", natsOnly, connectionGivesUp},
	{"fetching is denied", natsOnly, permissionIsMissing("$JS.API.CONSUMER.MSG.NEXT")},
	{"acknowledging is denied", natsOnly, permissionIsMissing("$JS.ACK")},
	{"creating the consumer is denied", natsOnly, permissionIsMissing("$JS.API.CONSUMER.CREATE")},
	{"answers are denied", natsOnly, permissionIsMissing("_INBOX.")},
	{"the stream's state is denied", natsOnly, streamStateIsDenied},
	{"a filter skips messages, and the stream's state is denied", natsOnly, filterNeedsNoStreamState},
	{"a release changes the filter", natsOnly, releaseChangesFilter},
	{"the only interested consumer is deleted", natsOnly, interestIsLost},
	{"a filter skips messages", natsOnly, filterSkipsMessages},
	{"a mirror skips messages", natsOnly, mirrorSkipsMessages},
	{"orders vanish behind a filter for all subjects", natsOnly, purgeBehindWholeFilter},
	{"orders vanish behind a filter for one subject", natsOnly, purgeBehindPartialFilter},
	{"a message waits for its BackOff", natsOnly, messageWaitsForBackOff},
	{"given up in a work queue", natsOnly, givenUpOrderIsRetried(jetstream.WorkQueuePolicy)},
	{"given up with interest retention", natsOnly, givenUpOrderIsRetried(jetstream.InterestPolicy)},
	{"given up and cancelled", natsOnly, givenUpOrderIsCancelled},
	{"given up beyond MaxDeliver in a work queue", natsOnly, givenUpOrderUsesUpMaxDeliver(jetstream.WorkQueuePolicy)},
	{"given up beyond MaxDeliver with interest", natsOnly, givenUpOrderUsesUpMaxDeliver(jetstream.InterestPolicy)},
	{"given up by an ordered consumer", natsOnly, orderedConsumerPassesGivenUpOrder},
	{"given up in an ordered work queue", natsOnly, orderedQueueWaitsForGivenUpOrder},
	{"given up and retried beside a slow order", natsOnly, retriedOrderWaitsForItsTurn},
	{"held back beyond MaxDeliver", natsOnly, heldBackOrderUsesUpMaxDeliver},
}

// slowOperations run only with -full.
var slowOperations = []operation{
	{"a server freezes", natsOnly, serverFreezes},
	{"a server freezes under a slow publisher", natsOnly, serverFreezesUnderPublisher(10_000)},
	{"a server freezes under a fast publisher", natsOnly, serverFreezesUnderPublisher(500_000)},
	{"a server is killed", natsOnly, serverIsKilled},
	{"a transaction stays open", kafkaOnly, transactionStaysOpen},
	{"two deployments have one InstanceID", []string{serverSide}, deploymentsShareID},
}

func TestOperator(t *testing.T) {
	system.Test(t)
	t.Parallel()
	kafka, nats, log := startKafka(t, 3, true), startNATS(t, 3, ""), captureLog(t)
	run := func(number int, o operation, kind string) {
		t.Run(o.name+"/"+kind, func(t *testing.T) {
			s := newTrial(t, kind, fmt.Sprintf("%s-%02d", strings.ToLower(kind), number), log)
			if kind == durable {
				s.broker = newStream(s, nats)
			} else {
				s.broker = newTopic(s, kafka)
			}
			s.broker.create()
			defer func() { s.stop() }()
			o.run(s)
			s.judge()
		})
	}
	table := operations
	if lab.Full() {
		table = slices.Concat(operations, slowOperations)
	}
	var trials sync.WaitGroup // they mostly wait, so they all run at once
	for i, o := range table {
		for _, kind := range o.kinds {
			if kind != serverSide || lab.Full() {
				trials.Go(func() { run(i, o, kind) })
			}
		}
	}
	trials.Wait()
	if lab.Full() {
		run(len(table), operation{name: "a broker is killed", run: brokerIsKilled}, serverSide)
	}
}
