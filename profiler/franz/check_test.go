package franz

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

type newClientHook chan<- *kgo.Client

func (h newClientHook) OnNewClient(client *kgo.Client) { h <- client }

// The list of all topics lacks ours for a while, as that of a broker does which has not applied a permission yet.
func TestPatternReadsADroppedTopicAgain(t *testing.T) {
	t.Parallel()
	k := newTopic(t)
	k.produce(0, "first")

	noTopics := kmsg.NewPtrMetadataRequest()
	noTopics.Topics = []kmsg.MetadataRequestTopic{}
	stale, err := noTopics.RequestWith(t.Context(), k.client)
	if err != nil {
		t.Fatal(err)
	}
	var isStale atomic.Bool
	k.broker.ControlKey(kmsg.Metadata.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		k.broker.KeepControl()
		return stale, nil, isStale.Load() && r.(*kmsg.MetadataRequest).Topics == nil
	})

	clients := make(chan *kgo.Client, 1)
	dropTopic := func() {
		isStale.Store(true)
		client := <-clients
		for len(client.GetConsumeTopics()) > 0 && t.Context().Err() == nil {
			client.ForceMetadataRefresh()
			time.Sleep(50 * time.Millisecond)
		}
		isStale.Store(false)
		k.produce(0, "last")
	}

	p, _ := profilertest.New(t)
	got := k.consume(p, Options{}, func(value string) error {
		if value == "first" {
			go dropTopic()
		}
		return nil
	}, inGroup(kgo.ConsumeRegex(), kgo.ConsiderMissingTopicDeletedAfter(time.Millisecond),
		kgo.WithHooks(newClientHook(clients)))...)
	same(t, got, "first", "last")
}
