package franz

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// transact polls one record in a transaction, passes it to handle, and aborts, as a rebalance would.
func transact(t *testing.T, s *kgo.GroupTransactSession, handle func(context.Context, *kgo.Record) error) error {
	t.Helper()
	fetches := s.PollRecords(t.Context(), 1)
	if err := fetches.Err(); err != nil {
		t.Fatal(err)
	}
	if err := s.Begin(); err != nil {
		t.Fatal(err)
	}
	result := handle(t.Context(), fetches.Records()[0])
	if _, err := s.End(t.Context(), kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
	return result
}

// A record must not count as done while a transaction can still discard its output.
func TestOnceRefusesAGroupTransactSession(t *testing.T) {
	for _, name := range []string{"Produce", "hook", "Produce without Once", "hook without Once"} {
		t.Run(name, func(t *testing.T) {
			var e profilertest.Ear
			p := profilertest.Listen(t, &e)
			c := cluster(t)
			seed(t, c, 1)
			hooked, once := strings.HasPrefix(name, "hook"), !strings.HasSuffix(name, "without Once")
			opts := []kgo.Opt{
				kgo.SeedBrokers(c.ListenAddrs()...), kgo.TransactionalID("tx"),
				kgo.ConsumerGroup("shop"), kgo.ConsumeTopics("in"),
			}
			if hooked {
				hook, _ := NewHook(p.Producer("publish"))
				opts = append(opts, kgo.WithHooks(hook))
			}
			s, err := kgo.NewGroupTransactSession(opts...)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			step := p.Workflow("orders")
			if once {
				step = p.Workflow("orders", profiler.Once())
			}
			err = transact(t, s, Workflow(step, nil, func(ctx context.Context, _ *kgo.Record) error {
				if hooked {
					return s.ProduceSync(ctx, &kgo.Record{Topic: "out"}).FirstErr()
				}
				return Produce(ctx, p.Producer("publish"), s.Client(), &kgo.Record{Topic: "out"})
			}))
			ends := profilertest.Heard(t, p, &e)
			completed := ends[len(ends)-1] == "in/0/0 orders completed"
			refused := err != nil && strings.Contains(err.Error(), "remove profiler.Once")
			if completed == once || refused != once {
				t.Errorf("the result is %v, and the reports are %q", err, ends)
			}
		})
	}
}

// A transaction that the handler itself commits is over when the workflow ends.
func TestOnceAcceptsATransactionWithinTheHandler(t *testing.T) {
	for _, name := range []string{"a producer", "a member of a group", "a session"} {
		t.Run(name, func(t *testing.T) {
			p := profilertest.Listen(t, &profilertest.Ear{})
			c := cluster(t)
			seed(t, c, 1)
			hook, _ := NewHook(p.Producer("publish"))
			opts := []kgo.Opt{
				kgo.SeedBrokers(c.ListenAddrs()...), kgo.TransactionalID("tx"),
				kgo.WithHooks(hook), kgo.ConsumeTopics("in"),
			}
			if name != "a producer" {
				opts = append(opts, kgo.ConsumerGroup("shop"))
			}
			var cl *kgo.Client
			commit := func() error { return cl.EndTransaction(t.Context(), kgo.TryCommit) }
			if name == "a session" {
				s, err := kgo.NewGroupTransactSession(opts...)
				if err != nil {
					t.Fatal(err)
				}
				defer s.Close()
				cl, commit = s.Client(), func() error {
					_, err := s.End(t.Context(), kgo.TryCommit)
					return err
				}
			} else {
				cl = client(t, c, opts...)
			}
			orders := p.Workflow("orders", profiler.Once())
			handle := Workflow(orders, nil, func(ctx context.Context, _ *kgo.Record) error {
				if err := cl.BeginTransaction(); err != nil {
					return err
				}
				if err := Produce(ctx, p.Producer("publish"), cl, &kgo.Record{Topic: "out"}); err != nil {
					return err
				}
				return commit()
			})
			if err := handle(t.Context(), cl.PollRecords(t.Context(), 1).Records()[0]); err != nil {
				t.Error(err)
			}
		})
	}
}
