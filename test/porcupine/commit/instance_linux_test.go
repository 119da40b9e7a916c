package commit

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/rpc"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/profiler"
	_ "github.com/interlok-ha/interlok-ha/witness/postgres"
)

const (
	instanceVerb = "commit-instance"
	writeTimeout = time.Second
)

// outcome is what a client learns about its request.
type outcome string

const (
	done    outcome = "done"
	changed outcome = "changed" // a swap found another value
	refused outcome = "refused" // the request certainly had no effect
	unknown outcome = "unknown"
)

// Request is an operation of a client. An empty value stands for a missing entry.
type Request struct{ Op, Key, Old, Value string }

// Reply is the answer to a Request.
type Reply struct {
	Outcome outcome
	Value   string
}

// Holdings are the keys of puts and the ids of messages with a fenced step.
type Holdings struct{ Keys, Messages []string }

// Service is the program under test, as its clients call it.
type Service struct {
	cluster *ha.Cluster
	data    *cache.Named
	term    atomic.Pointer[term] // nil on a slave
}

type term struct {
	*instance.Master
	workflow, producer *profiler.Step
}

// runInstance is the main function of an instance's process. It serves clients at one socket, and copies the events
// from the socket of the instance's API to the log.
func runInstance(clients, api string, set []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s := &Service{}
	var err error
	if s.cluster, err = ha.Join(ctx, ha.Config{Set: set, Log: log, Work: s.work}); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	if s.data, err = s.cluster.Map(""); err != nil {
		return err
	}
	go func() {
		for e, err := range adminclient.New(api).Events(context.Background()) {
			log.Info("event", "type", e.Type, "state", e.State, "peer", e.Peer, "detail", e.Detail, "error", err)
		}
	}()
	if err := rpc.Register(s); err != nil {
		return err
	}
	_ = os.Remove(clients) // a killed process leaves its socket behind
	listener, err := net.Listen("unix", clients)
	if err != nil {
		return err
	}
	go rpc.Accept(listener)
	<-s.cluster.Done()
	return s.cluster.Close()
}

func (s *Service) work(ctx context.Context, m *instance.Master) error {
	p := m.Profiler()
	s.term.Store(&term{m, p.Workflow("orders", profiler.Again()), p.Producer("publish")})
	<-ctx.Done()
	s.term.Store(nil)
	return nil
}

// open returns the present term, or nil if this instance is not master.
func (s *Service) open() *term {
	if t := s.term.Load(); s.cluster.Master() {
		return t
	}
	return nil
}

// Await waits until this instance is master, but no longer than the given time.
func (s *Service) Await(limit time.Duration, master *bool) error {
	for end := time.Now().Add(limit); s.open() == nil && time.Now().Before(end); {
		time.Sleep(10 * time.Millisecond)
	}
	*master = s.open() != nil
	return nil
}

// Do performs one operation.
func (s *Service) Do(q Request, r *Reply) error {
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	r.Outcome = refused
	switch t := s.open(); {
	case q.Op == "put":
		r.Outcome = outcomeOf(s.cluster.Put(ctx, q.Key, []byte(q.Value)))
	case q.Op == "swap":
		var old []byte
		if q.Old != "" {
			old = []byte(q.Old)
		}
		r.Outcome = outcomeOf(s.data.Swap(ctx, q.Key, old, []byte(q.Value)))
	case q.Op == "get" && t != nil:
		// A slave's answer may be old, so the value counts only if one term spans the read.
		if value, _ := s.cluster.Get(ctx, q.Key); s.open() == t {
			*r = Reply{done, string(value)}
		}
	case q.Op == "fence" && t != nil:
		publish := func(context.Context) error {
			r.Outcome = done
			return nil
		}
		// Only whether the step began matters. Every later master must then know the message.
		_ = t.workflow.Do(ctx, q.Key, func(ctx context.Context) error { return t.producer.Do(ctx, q.Key, publish) })
	}
	return nil
}

func outcomeOf(err error) outcome {
	switch {
	case err == nil:
		return done
	case errors.Is(err, cache.ErrOutcome):
		return unknown
	case errors.Is(err, cache.ErrChanged):
		return changed
	case errors.Is(err, cache.ErrNotMaster):
		return refused
	}
	return unknown
}

// Missing returns the part of the holdings that this master lacks. Each key was put with itself as the value.
func (s *Service) Missing(all Holdings, missing *Holdings) error {
	t := s.open()
	if t == nil {
		return cache.ErrNotMaster
	}
	for _, key := range all.Keys {
		if value, _ := s.cluster.Get(context.Background(), key); string(value) != key {
			missing.Keys = append(missing.Keys, key)
		}
	}
	inFlight := map[string]bool{}
	for _, m := range t.InFlight() {
		inFlight[m.ID] = m.Doubt("publish") || m.Published("publish")
	}
	for _, id := range all.Messages {
		if !inFlight[id] && !t.Seen(id) {
			missing.Messages = append(missing.Messages, id)
		}
	}
	if s.open() != t {
		return cache.ErrNotMaster
	}
	return nil
}
