package franz

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

var (
	_ kgo.HookProduceRecordBuffered   = (*hook)(nil)
	_ kgo.HookProduceRecordUnbuffered = (*hook)(nil)
)

// cluster starts a broker on loopback.
func cluster(t *testing.T) *kfake.Cluster {
	t.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "in", "out"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func client(t *testing.T, c *kfake.Cluster, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.ListenAddrs()...))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// refuse makes the broker answer the next produce request with an error.
func refuse(c *kfake.Cluster, e *kerr.Error) {
	c.ControlKey(int16(kmsg.Produce), func(kr kmsg.Request) (kmsg.Response, error, bool) {
		req := kr.(*kmsg.ProduceRequest)
		resp := req.ResponseKind().(*kmsg.ProduceResponse)
		for _, rt := range req.Topics {
			st := kmsg.NewProduceResponseTopic()
			st.Topic, st.TopicID = rt.Topic, rt.TopicID
			for _, rp := range rt.Partitions {
				sp := kmsg.NewProduceResponseTopicPartition()
				sp.Partition, sp.ErrorCode = rp.Partition, e.Code
				st.Partitions = append(st.Partitions, sp)
			}
			resp.Topics = append(resp.Topics, st)
		}
		return resp, nil, true
	})
}

// TestUnsendable: records that fail before they are sent are steps as well.
func TestUnsendable(t *testing.T) {
	var e profilertest.Ear
	p := profilertest.Listen(t, &e)
	hook, err := NewHook(p.Producer("publish"))
	if err != nil {
		t.Fatal(err)
	}
	cl := client(t, cluster(t), kgo.WithHooks(hook))
	ctx, span, _ := p.Workflow("w", profiler.Again()).Begin(t.Context(), "m1")
	r := &kgo.Record{}
	if err := cl.ProduceSync(ctx, r).FirstErr(); err == nil {
		t.Error("no error without a topic")
	}
	if r.Context != ctx {
		t.Error("the record's context is not what it was")
	}
	span.End(nil)
	got := profilertest.Heard(t, p, &e)
	if len(got) != 2 || got[1] != "m1 w completed" || got[0][:18] != "m1 publish failed:" {
		t.Errorf("heard %q", got)
	}
}

func TestProduce(t *testing.T) {
	var e profilertest.Ear
	p := profilertest.Listen(t, &e)
	c := cluster(t)
	cl := client(t, c, kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))
	step := p.Producer("publish", profiler.Fence())
	var requests atomic.Int32
	c.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		requests.Add(1)
		return nil, nil, false
	})
	ctx, span, _ := p.Workflow("w", profiler.Again()).Begin(t.Context(), "m1")

	e.Answer(profilertest.ErrShut)
	if err := Produce(ctx, step, cl, &kgo.Record{Topic: "out"}); !errors.Is(err, profilertest.ErrShut) {
		t.Errorf("got %v", err)
	}
	if n := requests.Load(); n != 0 {
		t.Errorf("%d requests while the fence was shut", n)
	}
	e.Answer(nil)
	a, b := &kgo.Record{Topic: "out"}, &kgo.Record{Topic: "out"}
	if err := Produce(ctx, step, cl, a, b); err != nil || a.Offset+b.Offset != 1 {
		t.Errorf("%v, offsets %d and %d", err, a.Offset, b.Offset)
	}
	refuse(c, kerr.MessageTooLarge)
	err := Produce(ctx, step, cl, &kgo.Record{Topic: "out"})
	if !errors.Is(err, kerr.MessageTooLarge) {
		t.Fatalf("got %v", err)
	}
	span.End(nil)
	const refused = `m1 publish failed: profiler: the producer "publish" does not run: not master`
	profilertest.Equal(t, profilertest.Heard(t, p, &e), refused, "m1 publish completed",
		"m1 publish failed: "+err.Error(), "m1 w completed")
}

func TestHookRefusesFence(t *testing.T) {
	p := profilertest.Listen(t, &profilertest.Ear{})
	if _, err := NewHook(p.Producer("publish", profiler.Fence())); err == nil {
		t.Error("a fence that does not fence")
	}
}

func TestDisabled(t *testing.T) {
	var p *profiler.Profiler
	hook, err := NewHook(p.Producer("publish"))
	if err != nil {
		t.Fatal(err)
	}
	c := cluster(t)
	cl := client(t, c, kgo.WithHooks(hook))
	if err := Produce(t.Context(), p.Producer("publish"), cl, &kgo.Record{Topic: "out"}); err != nil {
		t.Error(err)
	}
}

func TestHookEndsTheStepOfEachRecordWhenTheBrokerAnswers(t *testing.T) {
	for name, refusal := range map[string]*kerr.Error{"accepted": nil, "refused": kerr.MessageTooLarge} {
		t.Run(name, func(t *testing.T) {
			var e profilertest.Ear
			p := profilertest.Listen(t, &e)
			hook, err := NewHook(p.Producer("publish"))
			if err != nil {
				t.Fatal(err)
			}
			c := cluster(t)
			cl := client(t, c, kgo.WithHooks(hook), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0),
				kgo.ManualFlushing())

			ctx, span, _ := p.Workflow("orders", profiler.Again()).Begin(t.Context(), "m1")
			var first kgo.FirstErrPromise
			cl.Produce(ctx, &kgo.Record{Topic: "out"}, first.Promise())
			cl.Produce(ctx, &kgo.Record{Topic: "out"}, first.Promise())
			profilertest.Equal(t, profilertest.Ends(t, p, &e))

			if refusal != nil {
				refuse(c, refusal)
			}
			if err := cl.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
			span.End(nil)

			end := "m1 publish completed"
			if refusal != nil {
				end = fmt.Sprint("m1 publish failed: ", first.Err())
			}
			profilertest.Equal(t, profilertest.Heard(t, p, &e), end, end, "m1 orders completed")
		})
	}
}

func TestOnlyTheDefaultIDHasAStamp(t *testing.T) {
	for _, tt := range []struct {
		name, id  string
		timestamp int64
		want      string
	}{
		{"the default id", "in/0/7", 1700000000123, "1700000000123"},
		{"no timestamp", "in/0/7", -1, ""},
		{"the program's id", "o-17", 1700000000123, ""},
	} {
		r := &kgo.Record{Topic: "in", Offset: 7, Timestamp: time.UnixMilli(tt.timestamp)}
		if got := stampOf(r, tt.id); got != tt.want {
			t.Errorf("%s: stamp = %q, want %q", tt.name, got, tt.want)
		}
	}
}
