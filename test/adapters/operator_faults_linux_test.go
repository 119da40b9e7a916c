package adapters

import (
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file has the trials in which a broker answers, but does not do all of its work.

// requestsFail returns a trial with a broker of its own, which passes one kind of request to answer until the consumer
// has reported the text. A nil response is never sent.
func requestsFail(key kmsg.Key, text string, answer func(kmsg.Request) kmsg.Response) func(*trial) {
	return func(s *trial) {
		fake, err := kfake.NewCluster(kfake.NumBrokers(1))
		check(s.t, err)
		s.t.Cleanup(fake.Close)
		k := newTopic(s, &kafkaCluster{addresses: fake.ListenAddrs()})
		s.broker, k.more = k, []kgo.Opt{kgo.RequestTimeoutOverhead(2 * time.Second)}
		k.create()
		var isMended atomic.Bool
		fake.ControlKey(key.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
			fake.KeepControl()
			if isMended.Load() {
				return nil, nil, false
			}
			return answer(request), nil, true
		})
		s.place("meanwhile")
		s.start()
		s.awaitReport(call.Unreadable, text)
		isMended.Store(true)
	}
}

func silence(kmsg.Request) kmsg.Response { return nil }

func corruptLog(request kmsg.Request) kmsg.Response {
	response := request.ResponseKind().(*kmsg.FetchResponse)
	for _, t := range request.(*kmsg.FetchRequest).Topics {
		answer := kmsg.FetchResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, requested := range t.Partitions {
			p := kmsg.NewFetchResponseTopicPartition()
			p.Partition, p.ErrorCode = requested.Partition, kerr.CorruptMessage.Code
			answer.Partitions = append(answer.Partitions, p)
		}
		response.Topics = append(response.Topics, answer)
	}
	return response
}

func noLeader(request kmsg.Request) kmsg.Response {
	response := request.ResponseKind().(*kmsg.ListOffsetsResponse)
	for _, t := range request.(*kmsg.ListOffsetsRequest).Topics {
		answer := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, requested := range t.Partitions {
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition, p.ErrorCode = requested.Partition, kerr.LeaderNotAvailable.Code
			answer.Partitions = append(answer.Partitions, p)
		}
		response.Topics = append(response.Topics, answer)
	}
	return response
}

func commitDenied(request kmsg.Request) kmsg.Response {
	response := request.ResponseKind().(*kmsg.OffsetCommitResponse)
	for _, t := range request.(*kmsg.OffsetCommitRequest).Topics {
		answer := kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, requested := range t.Partitions {
			p := kmsg.NewOffsetCommitResponseTopicPartition()
			p.Partition, p.ErrorCode = requested.Partition, kerr.GroupAuthorizationFailed.Code
			answer.Partitions = append(answer.Partitions, p)
		}
		response.Topics = append(response.Topics, answer)
	}
	return response
}

// lineConn can misdirect the acknowledgements of NATS, which then miss the consumer as they do without a permission.
type lineConn struct {
	net.Conn
	line *line
}

func (c lineConn) Write(b []byte) (int, error) {
	if c.line.losesAcks.Load() {
		b = []byte(strings.ReplaceAll(string(b), "$JS.ACK.", "nowhere."))
	}
	return c.Conn.Write(b)
}

func acknowledgementsFail(s *trial) {
	s.broker.(*stream).config.AckWait = time.Second
	s.line.losesAcks.Store(true)
	s.start()
	s.ship("first")
	s.awaitReport(call.Unreadable, "acknowledge")
	s.line.losesAcks.Store(false)
}

func deliveriesAreUsedUp(s *trial) {
	n := s.broker.(*stream)
	n.config.MaxDeliver = 2
	s.before("bad", func() error { return errors.New("the database is down") })
	n.publishAs("o-17", "bad")
	s.start()
	s.await("the cluster lists the message", func() bool {
		return slices.ContainsFunc(s.ledger.LooseEnds(), func(e record.LooseEnd) bool { return e.Key == "o-17" })
	})
	if tries := s.count(s.tries, "bad"); tries != 2 {
		s.t.Errorf("it is listed after %d tries", tries)
	}
	s.before("bad", nil)
	s.placed["bad"] = 1
	check(s.t, n.DeleteConsumer(s.t.Context(), "shop"))
	s.awaitShipment("bad")
	if left := s.ledger.LooseEnds(); len(left) > 0 {
		s.t.Errorf("it is still listed: %v", left)
	}
}
