package franz

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// transact writes values to partition 0 in one transaction, each in a batch of its own.
func (k *topic) transact(end kgo.TransactionEndTry, values ...string) {
	k.t.Helper()
	ctx := k.t.Context()
	till := client(k.t, k.broker, kgo.TransactionalID("till"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))

	err := till.BeginTransaction()
	for _, value := range values {
		err = errors.Join(err, till.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr())
	}
	err = errors.Join(err, till.EndTransaction(ctx, end))
	if err != nil {
		k.t.Fatal(err)
	}
}

// markerCounter counts the calls of its hooks that have a marker.
type markerCounter struct{ atomic.Int32 }

func (c *markerCounter) OnFetchRecordBuffered(r *kgo.Record) {
	if r.Attrs.IsControl() {
		c.Add(1)
	}
}

func (c *markerCounter) OnFetchRecordUnbuffered(r *kgo.Record, _ bool) { c.OnFetchRecordBuffered(r) }

func TestMarkersReachOnlyAProgramThatKeepsThem(t *testing.T) {
	t.Parallel()
	for markers, opts := range [][]kgo.Opt{inGroup(), inGroup(kgo.KeepControlRecords())} {
		k := newTopic(t)
		k.transact(kgo.TryCommit, "paid")
		k.produce(0, "last")

		p, _ := profilertest.New(t)
		var hook markerCounter
		ids := 0
		countIDs := Options{ID: func(*kgo.Record) string { ids++; return "" }}
		got := k.consume(p, countIDs, succeed, append(opts, kgo.WithHooks(&hook))...)

		if len(got) != 2+markers || ids != 2+markers {
			t.Errorf("the handler got %q, and Options.ID %d records; want %d", got, ids, 2+markers)
		}
		if int(hook.Load()) != 2*markers {
			t.Errorf("the hooks were called with a marker %d times, want %d", hook.Load(), 2*markers)
		}
	}
}

// The service may stay down until the markers have expired.
func TestStopCommitsPastMarkers(t *testing.T) {
	for name, c := range map[string]struct {
		opts []kgo.Opt
		// follow writes what follows the record at offset 0 and its marker.
		follow func(*topic)
		want   int64
	}{
		"in a group":                    {inGroup(), func(*topic) {}, 2},
		"fixed":                         {[]kgo.Opt{kgo.ConsumerGroup("shop"), fixed(0)}, func(*topic) {}, 2},
		"an aborted transaction":        {inGroup(), func(k *topic) { k.transact(kgo.TryAbort, "aborted") }, 4},
		"a record that was not handled": {inGroup(), func(k *topic) { k.transact(kgo.TryCommit, "next") }, 2},
		"an aborted record that the program reads": {
			inGroup(kgo.FetchIsolationLevel(kgo.ReadUncommitted())),
			func(k *topic) { k.transact(kgo.TryAbort, "next") },
			2,
		},
		"a marker that the program reads": {inGroup(kgo.KeepControlRecords()), func(*topic) {}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newTopic(t)
			k.transact(kgo.TryCommit, "last")

			// The handler runs after the stop has begun, so the client does not poll what follows.
			p, _ := profilertest.New(t)
			k.consume(p, Options{}, func(string) error {
				c.follow(k)
				return nil
			}, append(c.opts, kgo.WithHooks(new(markerCounter)))...)

			got := k.committed(0)
			if got != c.want {
				t.Errorf("the committed offset is %d, want %d", got, c.want)
			}
		})
	}
}

// The markers are fetched by a second client, which has to connect as the program does.
func TestMarkersArePassedWithTLSAndALogin(t *testing.T) {
	t.Parallel()
	certified := httptest.NewTLSServer(nil) // It only supplies a certificate, and a client that trusts it.
	defer certified.Close()
	trust := &tls.Config{RootCAs: certified.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs}
	login := []kgo.Opt{kgo.DialTLSConfig(trust), kgo.SASL(plain.Auth{User: "shop", Pass: "example"}.AsMechanism())}

	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"),
		kfake.TLS(&tls.Config{Certificates: certified.TLS.Certificates}),
		kfake.EnableSASL(), kfake.Superuser("PLAIN", "shop", "example"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(broker.Close)

	k := &topic{t, broker, client(t, broker, append(login, kgo.TransactionalID("till"))...)}
	err = k.client.BeginTransaction()
	k.produce(0, "last")
	err = errors.Join(err, k.client.EndTransaction(t.Context(), kgo.TryCommit))
	if err != nil {
		t.Fatal(err)
	}

	p, _ := profilertest.New(t)
	k.consume(p, Options{}, succeed, inGroup(login...)...)

	got := k.committed(0)
	if got != 2 {
		t.Errorf("the committed offset is %d, want 2", got)
	}
}

// No record arrives, so only the end of the log shows the marker.
func TestQuietPartitionIsCommittedPastAnAbortedTransaction(t *testing.T) {
	t.Parallel()
	k := newTopic(t)
	large := strings.Repeat("x", tailBytes*2/3) // Two of these exceed one fetch.
	k.transact(kgo.TryAbort, large, large, large)

	ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
	defer stop()
	k.broker.ControlKey(kmsg.OffsetCommit.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		if request.(*kmsg.OffsetCommitRequest).Topics[0].Partitions[0].Offset == 4 {
			stop()
		}
		return nil, nil, false
	})

	p, _ := profilertest.New(t)
	var hook markerCounter
	err := Consume(ctx, p.Workflow("orders"), Options{}, nil,
		kgo.SeedBrokers(k.broker.ListenAddrs()...), fixed(0), kgo.WithHooks(&hook))
	if err != nil || !errors.Is(ctx.Err(), context.Canceled) {
		t.Errorf("Consume returned %v after %v, want a commit of offset 4", err, ctx.Err())
	}
	if hook.Load() > 0 {
		t.Errorf("the hooks were called with a marker %d times, want 0", hook.Load())
	}
}
