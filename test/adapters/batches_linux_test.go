package adapters

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/franz"
	"github.com/interlok-ha/interlok-ha/profiler/natshook"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// This file takes profiler.Each and profiler.Attempts through both consumers, in a cluster of real instances.

const rowsOfBatch = 20

// consumeBatches is the service. Each message is the name of a batch.
func consumeBatches(ctx context.Context, p *profiler.Profiler) {
	batches := p.Workflow("batches", profiler.Attempts(2))
	if brokers := os.Getenv("KAFKA_BROKERS"); brokers != "" {
		handle := func(ctx context.Context, r *kgo.Record) error { return bookBatch(ctx, string(r.Value)) }
		must(0, franz.Consume(ctx, batches, franz.Options{}, handle, kgo.SeedBrokers(brokers),
			kgo.ConsumerGroup("shop"), kgo.ConsumeTopics("orders"), kgo.SessionTimeout(10*time.Second)))
		return
	}

	js := must(jetstream.New(must(nats.Connect(os.Getenv("NATS_URL")))))
	handle := func(ctx context.Context, m jetstream.Msg) error { return bookBatch(ctx, string(m.Data())) }
	shop := jetstream.ConsumerConfig{Durable: "shop", AckWait: 3 * time.Second}
	must(0, natshook.Consume(ctx, batches, natshook.Options{}, handle, js, "orders", shop))
}

// bookBatch books the entries BATCH/0, BATCH/1 and so on as parts, and then BATCH/total as an effect.
func bookBatch(ctx context.Context, batch string) error {
	rows := func(yield func(string, error) bool) {
		for row := range rowsOfBatch {
			if !yield(fmt.Sprint(batch, "/", row), nil) {
				return
			}
		}
	}
	if err := profiler.Each(ctx, "row", rows, 1, book); err != nil {
		return err
	}

	_, err := profiler.Effect(ctx, "total", "", func(ctx context.Context, key string) (bool, error) {
		return true, book(ctx, key, batch+"/total")
	})
	return err
}

func book(ctx context.Context, key, entry string) error {
	form := url.Values{"entry": {entry}, "id": {profiler.ID(ctx)}, "key": {key}}
	response, err := http.PostForm(os.Getenv("BOOKS_URL"), form)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusUnprocessableEntity:
		return profiler.Permanent(errors.New(response.Status))
	}
	return errors.New(response.Status)
}

// booking identifies one request for an entry.
type booking struct{ id, key string }

// books is the receiver. It never answers the first request for killed/7, and refuses the first ones for two entries.
type books struct {
	// mu guards requests, whose keys are entries.
	mu       sync.Mutex
	requests map[string][]booking
}

func (b *books) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	entry := r.FormValue("entry")
	b.mu.Lock()
	b.requests[entry] = append(b.requests[entry], booking{r.FormValue("id"), r.FormValue("key")})
	try := len(b.requests[entry])
	b.mu.Unlock()

	switch {
	case entry == "killed/7" && try == 1:
		<-r.Context().Done()
	case entry == "rejected/3" && try == 1:
		w.WriteHeader(http.StatusUnprocessableEntity)
	case entry == "failing/total" && try <= 2:
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// await waits until an entry has had n requests, and returns all of them.
func (b *books) await(t *testing.T, entry string, n int) (requests []booking) {
	t.Helper()
	lab.Wait(t, fmt.Sprintf("request %d for %s arrives", n, entry), 2*patience, func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		requests = slices.Clone(b.requests[entry])
		return len(requests) >= n
	})
	return requests
}

// batchBroker is the broker of the batches.
type batchBroker struct {
	env     string
	publish func(batch string)
	// follow does what the text of `messages show` advises after a retry.
	follow func(c *lab.Cluster, advice string)
}

func natsBatches(t *testing.T) batchBroker {
	servers := startNATS(t, 1, "")
	js := servers.connect(t)
	must(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "orders", Retention: jetstream.WorkQueuePolicy}))

	return batchBroker{
		env:     "NATS_URL=" + servers.url,
		publish: func(batch string) { must(js.Publish(t.Context(), "orders", []byte(batch))) },
		follow: func(_ *lab.Cluster, advice string) {
			if want := "If NATS does not redeliver it then"; !strings.Contains(advice, want) {
				t.Errorf("the advice is %q, want %q in it", advice, want)
			}
		},
	}
}

func kafkaBatches(t *testing.T) batchBroker {
	brokers := startKafka(t, 1, false)
	client := must(kgo.NewClient(brokers.as("operator", kgo.DefaultProduceTopic("orders"))...))
	t.Cleanup(client.Close)

	publish := func(batch string) {
		check(t, client.ProduceSync(t.Context(), kgo.KeyStringRecord("one partition", batch)).FirstErr())
	}
	follow := func(c *lab.Cluster, advice string) {
		flags := regexp.MustCompile(`--topic (\w+):(\d+) --to-offset (\d+)`).FindStringSubmatch(advice)
		if flags == nil {
			t.Fatalf("the advice is %q, want a partition and an offset in it", advice)
		}
		var offsets kadm.Offsets
		offsets.AddOffset(flags[1], int32(must(strconv.Atoi(flags[2]))), int64(must(strconv.Atoi(flags[3]))), -1)

		master := c.Settled(patience)
		instances := append(c.Others(master), master)
		for _, i := range instances {
			c.Do("drain", "--force", "--socket", c.Socket(i.Name))
		}
		lab.Wait(t, "Kafka accepts the reset", patience, func() bool {
			return kadm.NewClient(client).CommitAllOffsets(t.Context(), "shop", offsets) == nil
		})
		for _, i := range instances {
			c.Do("resume", "--socket", c.Socket(i.Name))
		}
	}
	return batchBroker{"KAFKA_BROKERS=" + brokers.addresses[0], publish, follow}
}

func TestBatches(t *testing.T) {
	system.Test(t)
	if !lab.Full() && !*all {
		t.Skip("without -all, it needs -full")
	}

	for name, open := range map[string]func(*testing.T) batchBroker{"Kafka": kafkaBatches, "NATS": natsBatches} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runBatches(t, open(t))
		})
	}
}

func runBatches(t *testing.T, broker batchBroker) {
	receiver := &books{requests: map[string][]booking{}}
	server := httptest.NewServer(receiver)
	t.Cleanup(server.Close)

	s := &shop{t: t, carrier: newCarrier(t)}
	s.source = source{command: ownCommand("Batches"), env: []string{broker.env, "BOOKS_URL=" + server.URL}}
	s.cluster = lab.New(t, "failover.delay=400", "failover.retries=10", "failover.quorum=2")
	onMaster := func(args ...string) string {
		return s.cluster.Do(append(args, "--socket", s.cluster.Socket(s.cluster.Settled(patience).Name))...)
	}
	s.start("a", "b", "c")
	s.awaitGreen()

	// Two batches are set aside, and the master dies in the middle of the third.
	broker.publish("failing")
	failing := receiver.await(t, "failing/total", 2)[0].id
	broker.publish("rejected")
	rejected := receiver.await(t, "rejected/3", 1)[0].id
	broker.publish("killed")
	receiver.await(t, "killed/7", 1)

	master := s.cluster.Settled(patience)
	master.KillHard()
	receiver.await(t, "killed/total", 1)
	s.start(master.Name)

	advice := strings.Join(strings.Fields(onMaster("messages", "show", failing)), " ")
	t.Log(advice)
	onMaster("messages", "retry", failing)
	onMaster("messages", "retry", rejected)
	broker.follow(s.cluster, advice)

	broker.publish("last") // A repetition would come before it.
	lab.Wait(t, "all batches are done", 2*patience, func() bool { return len(s.messages("done")) == 4 })
	s.awaitGreen()
	receiver.judge(t, 4, map[string]int{"failing/total": 2, "rejected/3": 1, "killed/7": 1})
}

// judge checks that each entry has arrived under one id and key, and was repeated only as often as repeats says.
func (b *books) judge(t *testing.T, batches int, repeats map[string]int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if want := batches * (rowsOfBatch + 1); len(b.requests) != want {
		t.Errorf("%d entries have arrived, want %d", len(b.requests), want)
	}

	for entry, got := range b.requests {
		if want := slices.Repeat(got[:1], 1+repeats[entry]); !slices.Equal(got, want) {
			t.Errorf("the requests for %s are %v, want %v", entry, got, want)
		}
	}
}
