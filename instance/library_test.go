package instance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// In a planned hand-over the work takes nothing new, but finishes the message in hand, with its fence. The
// successor finds that message done.
func TestHandOverFinishesTheMessageInHand(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a := c.start("a", func(ctx context.Context, m *Master) error {
		publish := m.Profiler().Producer("publish", profiler.Fence())
		orders := m.Profiler().Workflow("orders", profiler.Again())
		return orders.Do(m.Context(), "o-17", func(in context.Context) error {
			<-ctx.Done()
			return publish.Do(in, "", func(in context.Context) error { return in.Err() })
		})
	}, "failover.retries=20", "failover.cache.socket.timeout=2000")
	first := expect(t, "a's mastership", a.masters)
	b := c.start("b", idle, "failover.retries=20", "failover.cache.socket.timeout=2000")
	for end := time.Now().Add(patience); first.node.cache.Flush(t.Context()) != nil; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("b is not in sync")
		}
	}
	a.stop()
	if m := expect(t, "b's mastership", b.masters); !m.Seen("o-17") {
		t.Errorf("the message is not done; in flight: %+v", m.InFlight())
	}
	expect(t, "the end of a's context", first.Context().Done())
}

// The directory in testdata/state was written by the program of a commit between two releases. It was master twice, and
// put and removed entries. Package test/compat/stored has the directories of the releases.
func TestStateFromBetweenReleases(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	recorded := os.DirFS("testdata/state/80da04b")
	if err := errors.Join(os.Mkdir(c.dir+"/a", 0o700), os.CopyFS(c.dir+"/a", recorded)); err != nil {
		t.Fatal(err)
	}

	cfg := c.config("a")
	cfg.Set[1] = "failover.cluster=released"
	m := expect(t, "a's mastership", c.run(cfg, idle).masters)
	named, err := m.Cache("")
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, e := range named.List("", 0, nil) {
		got = append(got, fmt.Sprintf("%s=%s %v", e.Key, e.Value, e.InFlight))
	}
	want := []string{"done-1=new false", "order-17=begun true", "order-18=begun true"}
	if !slices.Equal(got, want) || m.Epoch() < 3 || len(m.node.cache.SetAside()) > 0 {
		t.Errorf("the entries are %q in epoch %d, and %q are set aside; want %q in epoch 3",
			got, m.Epoch(), m.node.cache.SetAside(), want)
	}
}
