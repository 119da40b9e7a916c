package adminserver

import (
	"context"
	"errors"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.uber.org/goleak"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestMain(m *testing.M) {
	if !system.Wanted() {
		system.WaitTogether()
	}
	goleak.VerifyTestMain(m)
}

// fakeNode is an instance in memory. Orders are recorded, and answered with fail.
type fakeNode struct {
	feed *admin.Feed

	mu     sync.Mutex // guards the rest
	status admin.Status
	orders []string
	fail   error
	hang   bool // Switchover waits for its ctx
}

var _ Instance = (*fakeNode)(nil)

func newFakeNode() *fakeNode {
	since := admin.Time{Time: time.Date(2026, 11, 21, 10, 12, 19, 123_000_000, time.UTC)}
	return &fakeNode{
		feed: admin.NewFeed(admin.Event{
			Time:     since,
			Instance: "a",
			Role:     admin.RoleMaster,
			State:    admin.StateMaster,
			Epoch:    3,
			Master:   "a",
		}, 16),
		status: admin.Status{
			Cluster: "default",
			Instance: admin.Instance{
				Name:  "a",
				ID:    "2f",
				Role:  admin.RoleMaster,
				State: admin.StateMaster,
				Epoch: 3,
				Since: since,
			},
			Master: &admin.Master{Name: "a", ID: "2f", Epoch: 3, LastContactMs: 12},
			Peers: []admin.Peer{
				{
					Name:          "b",
					ID:            "9c",
					Role:          admin.RoleSlave,
					Position:      1,
					Epoch:         3,
					LastContactMs: 301,
					Address:       "127.0.0.1:41811",
					CacheSeq:      1234,
				},
			},
			Cache:    &admin.Cache{Name: "FAILOVER_CACHE", Entries: 10, InFlight: 2, Seq: 1234, InSync: []string{"b"}},
			Settings: admin.Settings{Design: "3.0.6", DelayMs: 1000, Retries: 5},
		},
	}
}

func (n *fakeNode) order(text string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.orders = append(n.orders, text)
	return n.fail
}

func (n *fakeNode) ordered() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]string(nil), n.orders...)
}

func (n *fakeNode) Status() admin.Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status
}

func (n *fakeNode) Subscribe(ctx context.Context) <-chan admin.Event { return n.feed.Subscribe(ctx) }

func (n *fakeNode) Switchover(ctx context.Context, to string) (string, error) {
	n.mu.Lock()
	hang := n.hang
	n.mu.Unlock()
	if hang {
		<-ctx.Done()
		if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return "", ctx.Err()
		}
		return "", &admin.Error{Kind: admin.KindTimeout, Detail: "no heartbeat of a new master in time", Err: ctx.Err()}
	}
	if err := n.order("switchover " + to); err != nil {
		return "", err
	}
	if to == "" {
		to = "b"
	}
	return to, nil
}

func (n *fakeNode) Drain(_ context.Context, force bool) error {
	return n.order("drain" + map[bool]string{true: " force"}[force])
}

func (n *fakeNode) Resume(context.Context) error { return n.order("resume") }

func (n *fakeNode) Promote(_ context.Context, force bool) error {
	return n.order("promote" + map[bool]string{true: " force"}[force])
}

func (n *fakeNode) Wait(_ context.Context, pid int) (map[string]string, error) {
	return map[string]string{"PID": strconv.Itoa(pid)}, nil
}

func (n *fakeNode) History(context.Context) admin.History {
	return admin.History{
		Terms:    []admin.Term{{Left: admin.Left{InFlight: 1, Messages: []string{"order-17"}}}},
		Changes:  []admin.Change{},
		Instance: "a",
		Unheard:  []string{},
	}
}

func (*fakeNode) Profile(context.Context, time.Time) (admin.Profile, error) {
	rows := []admin.ProfileRow{{Workflow: "orders", Kind: admin.StepWorkflow, Runs: 1, MaxUs: new(int64(7))}}
	return admin.Profile{Instance: "a", Terms: []admin.Term{}, Steps: rows}, nil
}

func (n *fakeNode) AcknowledgeAll(context.Context) ([]string, error) {
	return nil, n.order("acknowledge")
}

func (n *fakeNode) AcknowledgeMessages(_ context.Context, keys []string) ([]string, string, error) {
	return keys, "", n.order("acknowledge messages")
}

func (*fakeNode) Members() admin.Members { return admin.Members{Members: []admin.Member{}} }

func (n *fakeNode) RemoveMember(_ context.Context, name string, _ bool) error {
	return n.order("remove " + name)
}

func (n *fakeNode) Forget(_ context.Context, name string) error { return n.order("forget " + name) }

func (n *fakeNode) ConfirmFence(_ context.Context, name string) error {
	return n.order("confirm " + name)
}

func (n *fakeNode) Maintenance(_ context.Context, d time.Duration) error {
	return n.order("maintenance " + d.String())
}

// serve runs a server until the test ends, and hands its socket's path back.
func serve(t *testing.T, node Instance, change func(*Server)) (path string, stop func() error) {
	t.Helper()
	path = filepath.Join(system.SocketDir(t), "c", "a.sock")
	s, err := New(Config{Node: node, SocketPath: path, Log: zerolog.New(zerolog.NewTestWriter(t))})
	if err != nil {
		t.Fatal(err)
	}
	if change != nil {
		change(s)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	select {
	case <-s.Ready():
	case err := <-ended:
		t.Fatalf("server ended at once: %v", err)
	}
	stop = sync.OnceValue(func() error {
		cancel()
		return <-ended
	})
	t.Cleanup(func() {
		if err := stop(); err != nil && !errors.Is(err, context.Canceled) {
			t.Errorf("server: %v", err)
		}
	})
	return path, stop
}
