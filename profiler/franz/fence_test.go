package franz

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter/adaptertest"
)

// patience is how long a test waits for something that has to happen.
const patience = 20 * time.Second

// outage is a client and a broker. While cut is true, each produce request breaks its connection and is
// lost.
type outage struct {
	t      *testing.T
	master *adaptertest.Master
	p      *profiler.Profiler
	broker *kfake.Cluster
	cl     *kgo.Client
	cut    atomic.Bool
	lost   atomic.Int32 // number of produce requests that were not answered
}

func newOutage(t *testing.T, opts ...kgo.Opt) *outage {
	t.Helper()
	o := &outage{t: t, master: adaptertest.NewMaster(), broker: cluster(t)}
	var err error
	if o.p, err = profiler.New(profiler.Config{Plugins: []profiler.Plugin{o.master}}); err != nil {
		t.Fatal(err)
	}
	o.cut.Store(true)
	o.cl = client(t, o.broker, append(opts, kgo.Dialer(o.dial), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))...)
	return o
}

func (o *outage) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &wire{c, o, o.cut.Load()}, nil
}

// wire is a connection to the broker. One that was opened during the outage stays bad, so that no request
// that was built during the outage arrives after it.
type wire struct {
	net.Conn
	o   *outage
	bad bool
}

func (w *wire) Write(request []byte) (int, error) {
	if key := kmsg.Key(binary.BigEndian.Uint16(request[4:])); key != kmsg.Produce || !w.bad && !w.o.cut.Load() {
		return w.Conn.Write(request)
	}
	w.o.lost.Add(1)
	return len(request), w.Close()
}

// call is a running call of Produce with a fenced step.
type call struct {
	endFence context.CancelFunc
	done     chan error
}

func record(value string) *kgo.Record { return &kgo.Record{Topic: "out", Value: []byte(value)} }

func (o *outage) produce(ctx context.Context, records ...*kgo.Record) call {
	done := make(chan error, 1)
	id := string(records[0].Value)
	go func() {
		ctx, span, _ := o.p.Workflow("w", profiler.Again()).Begin(ctx, id)
		defer span.End(nil)
		done <- Produce(ctx, o.p.Producer("publish", profiler.Fence()), o.cl, records...)
	}()
	return call{func() { _ = o.master.Ledger().Cancel(id) }, done}
}

// other produces a record without a fence.
func (o *outage) other() call {
	done := make(chan error, 1)
	o.cl.Produce(context.Background(), record("other"), func(_ *kgo.Record, err error) { done <- err })
	return call{done: done}
}

// retried waits until the client contains n records and has tried three more times to send some.
func (o *outage) retried(n int64) {
	o.t.Helper()
	for end, lost := time.Now().Add(patience), o.lost.Load(); o.cl.BufferedProduceRecords() != n || o.lost.Load() < lost+3; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			o.t.Fatalf("the client contains %d records, and should be retrying with %d", o.cl.BufferedProduceRecords(), n)
		}
	}
}

func (o *outage) returns(c call, want error) {
	o.t.Helper()
	select {
	case err := <-c.done:
		if !errors.Is(err, want) {
			o.t.Errorf("the result is %v, want %v", err, want)
		}
	case <-time.After(patience):
		o.t.Fatalf("there is no result, want %v", want)
	}
}

// delivered ends the outage and checks the values in the topic. The client must still be able to produce.
func (o *outage) delivered(want ...string) {
	o.t.Helper()
	o.cut.Store(false)
	o.returns(o.produce(o.t.Context(), record("last")), nil)
	ctx, cancel := context.WithTimeout(o.t.Context(), patience)
	defer cancel()
	var got []string
	for reader := client(o.t, o.broker, kgo.ConsumeTopics("out")); !slices.Contains(got, "last") && ctx.Err() == nil; {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if want = append(want, "last"); !slices.Equal(got, want) {
		o.t.Errorf("the topic contains %q, want %q", got, want)
	}
}

// The network to the broker fails once fenced records have left, and mastership ends. The records are not
// sent again.
func TestNothingIsSentAfterTheFence(t *testing.T) {
	for name, opts := range map[string][]kgo.Opt{
		"default client": nil,
		"cancellation":   {kgo.AllowIdempotentProduceCancellation()},
		"not idempotent": {kgo.DisableIdempotentWrite()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newOutage(t, opts...)
			o.cut.Store(false)
			o.returns(o.produce(t.Context(), record("first")), nil)
			o.cut.Store(true)
			a, b := o.produce(t.Context(), record("a1"), record("a2")), o.produce(t.Context(), &kgo.Record{Topic: "in", Value: []byte("b")})
			o.retried(3)
			a.endFence()
			b.endFence()
			o.returns(a, context.Canceled)
			o.returns(b, context.Canceled)
			o.delivered("first")
		})
	}
}

// The broker writes a record after Produce has aborted it. The next record must not be taken for a repeat.
func TestClientWorksAfterAbort(t *testing.T) {
	t.Parallel()
	o := newOutage(t)
	o.cut.Store(false)
	arrived, aborted := make(chan struct{}), make(chan struct{})
	o.broker.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		o.broker.DropControl()
		close(arrived)
		o.broker.SleepControl(func() { <-aborted })
		return nil, nil, false
	})
	fenced := o.produce(t.Context(), record("fenced"))
	<-arrived
	fenced.endFence()
	o.returns(fenced, context.Canceled)
	close(aborted)
	o.delivered("fenced")
}

// A fenced record does not wait for the linger of another record, during which its fence could end.
func TestFencedRecordDoesNotLinger(t *testing.T) {
	t.Parallel()
	o := newOutage(t, kgo.ProducerLinger(time.Minute))
	o.cut.Store(false)
	o.other()
	o.returns(o.produce(t.Context(), record("fenced")), nil)
	o.delivered("other", "fenced")
}

// The end of a fence does not make a record fail that has no fence, or one that still holds.
func TestOtherRecordsSurviveTheFence(t *testing.T) {
	for name, produce := range map[string]func(*outage) call{
		"no fence":    (*outage).other,
		"later fence": func(o *outage) call { return o.produce(o.t.Context(), record("other")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newOutage(t)
			fenced := o.produce(t.Context(), record("fenced"))
			o.retried(1)
			other := produce(o)
			o.retried(2)
			fenced.endFence()
			o.retried(2)
			o.delivered("fenced", "other")
			o.returns(other, nil)
			o.returns(fenced, nil)
		})
	}
}

// A caller that cancels, as at a planned stop, still gets the broker's answer until the lease ends.
func TestCancelledCallerWaitsUntilTheLeaseEnds(t *testing.T) {
	t.Parallel()
	o := newOutage(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	fenced := o.produce(ctx, record("fenced"))
	o.retried(1)
	cancel()
	o.retried(1)
	o.delivered("fenced")
	o.returns(fenced, nil)

	o.cut.Store(true)
	ctx, cancel = context.WithCancel(t.Context())
	late := o.produce(ctx, record("late"))
	o.retried(1)
	cancel()
	o.master.Ledger().End()
	o.returns(late, context.Canceled)
}

// A record in a transaction is not aborted, because the client would use its sequence number again.
func TestTransactionSurvivesTheFence(t *testing.T) {
	t.Parallel()
	o := newOutage(t, kgo.TransactionalID("t"))
	if err := o.cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	fenced := o.produce(t.Context(), record("fenced"))
	o.retried(1)
	fenced.endFence()
	o.retried(1)
	o.delivered("fenced")
	o.returns(fenced, nil)
	if err := o.cl.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Error(err)
	}
}
