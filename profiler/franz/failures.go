package franz

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// failureLifetime is how long the error of a fetch is reported. The client repeats a lasting error within that time,
// and sends no notice when the error has ended.
const failureLifetime = 15 * time.Second

// leaderErrors are normal while a partition moves to another broker. If one of them lasts, checkPartitions reports it.
var leaderErrors = []error{
	kerr.NotLeaderForPartition,
	kerr.LeaderNotAvailable,
	kerr.ReplicaNotAvailable,
	kerr.OffsetNotAvailable,
	kerr.FencedLeaderEpoch,
	kerr.UnknownLeaderEpoch,
	kerr.UnknownTopicOrPartition,
}

// failures records the errors of fetches and commits, which can last although the brokers answer every check.
type failures struct {
	// mu guards the fields below. No other lock is taken while it is held.
	mu sync.Mutex
	// polls contains the errors that polls have returned. An error of the group has an empty topic.
	polls map[partitionName]failure
	// brokers contains the brokers that have not answered their latest fetch, by their ids.
	brokers map[int32]failure
	// commit is the error of the latest commit.
	commit error
}

// failure is an error, with the time until which it is reported.
type failure struct {
	err   error
	until time.Time
}

func newFailures() *failures {
	return &failures{polls: map[partitionName]failure{}, brokers: map[int32]failure{}}
}

// noteFetch records whether a poll has returned an error for a partition, so that the next check can report it. It
// ignores the errors that are normal while a partition moves to another broker. The error of a missing topic is only
// logged, because checkTopics reports that topic.
func (r *reader) noteFetch(name partitionName, err error) {
	if slices.ContainsFunc(leaderErrors, func(usual error) bool { return errors.Is(err, usual) }) {
		return
	}
	if err != nil {
		r.workflow.Log.Warn("franz: a fetch has failed", "topic", name.topic, "partition", name.number, "error", err)
	}

	// After a loss of data, the client reads on by itself.
	_, goesOn := errors.AsType[*kgo.ErrDataLoss](err)
	switch {
	case err == nil, goesOn, r.topics.get(name.topic).isMissing():
		err = nil
	case name.topic != "":
		err = fmt.Errorf("fetch %s: %w", name, err)
	}

	r.failures.notePoll(name, err)
}

// notePoll replaces the error that a poll has returned for a partition. A nil error removes it.
func (f *failures) notePoll(name partitionName, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.polls, name)
	if err != nil {
		f.polls[name] = failure{err, time.Now().Add(failureLifetime)}
	}
}

func (f *failures) forgetPolls() {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.polls)
}

func (f *failures) noteCommit(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.commit = err
}

// OnBrokerE2E records the fetches that get no response, because no poll returns their errors. Only the second such
// fetch in a row is a failure, because each restart of a broker interrupts one.
func (f *failures) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, request kgo.BrokerE2E) {
	err := request.Err()
	if key != kmsg.Fetch.Int16() || errors.Is(err, context.Canceled) {
		return
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	switch _, hasFailed := f.brokers[broker.NodeID]; {
	case err == nil:
		delete(f.brokers, broker.NodeID)
	case hasFailed:
		until := time.Now().Add(failureLifetime + request.DurationE2E()) // The next fetch may take as long to fail.
		f.brokers[broker.NodeID] = failure{fmt.Errorf("fetch from broker %d: %w", broker.NodeID, err), until}
	default:
		f.brokers[broker.NodeID] = failure{} // the first failure has no time, so it is not reported
	}
}

// current returns an error that is still to be reported, or nil.
func (f *failures) current() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, fetch := range slices.AppendSeq(slices.Collect(maps.Values(f.polls)), maps.Values(f.brokers)) {
		if time.Now().Before(fetch.until) {
			return fetch.err
		}
	}
	return f.commit
}
