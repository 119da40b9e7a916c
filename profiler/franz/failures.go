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

// failureTime is for how long the error of a fetch counts. The client repeats a lasting error sooner, and sends no
// notice when it has ended.
const failureTime = 15 * time.Second

// leaderErrors are usual while a partition moves. If one of them lasts, the check of the leaders finds it.
var leaderErrors = []error{
	kerr.NotLeaderForPartition,
	kerr.LeaderNotAvailable,
	kerr.ReplicaNotAvailable,
	kerr.OffsetNotAvailable,
	kerr.FencedLeaderEpoch,
	kerr.UnknownLeaderEpoch,
	kerr.UnknownTopicOrPartition,
}

// failures has the errors of fetches and commits, which can last although the brokers answer every check.
type failures struct {
	// mu guards the fields below. No other lock is taken while it is held.
	mu sync.Mutex
	// polls has the errors that polls have returned. Those of the group have no topic.
	polls map[partitionName]failure
	// brokers has the brokers that have not answered their latest fetch.
	brokers map[int32]failure
	// commit is the error of the latest commit.
	commit error
}

type failure struct {
	err   error
	until time.Time
}

func newFailures() *failures {
	return &failures{polls: map[partitionName]failure{}, brokers: map[int32]failure{}}
}

// noteFetch records what a poll has returned for a partition.
func (r *reader) noteFetch(name partitionName, err error) {
	if slices.ContainsFunc(leaderErrors, func(usual error) bool { return errors.Is(err, usual) }) {
		return
	}
	if err != nil {
		r.workflow.Log.Warn("franz: a fetch has failed", "topic", name.topic, "partition", name.number, "error", err)
	}
	_, goesOn := errors.AsType[*kgo.ErrDataLoss](err)
	switch {
	case err == nil, goesOn, r.topics.get(name.topic).isMissing():
		err = nil
	case name.topic != "":
		err = fmt.Errorf("fetch %s: %w", name, err)
	}
	r.failures.notePoll(name, err)
}

func (f *failures) notePoll(name partitionName, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.polls, name)
	if err != nil {
		f.polls[name] = failure{err, time.Now().Add(failureTime)}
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

// OnBrokerE2E records the fetches that get no answer, which no poll returns. Only the second one in a row counts,
// because each restart of a broker cuts one off.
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
		until := time.Now().Add(failureTime + request.DurationE2E()) // the next fetch may take as long to fail
		f.brokers[broker.NodeID] = failure{fmt.Errorf("fetch from broker %d: %w", broker.NodeID, err), until}
	default:
		f.brokers[broker.NodeID] = failure{}
	}
}

// current returns an error that still counts, or nil.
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
