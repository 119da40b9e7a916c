package history

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// inherit returns the history and the cache of a new master that finds these messages, and so many runs that wait.
func inherit(t testing.TB, waiting int, others ...mirror.Message) (*History, *cache.Cache) {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	bind := netip.MustParseAddrPort("127.0.0.1:0")
	c, err := cache.Open(cache.Config{Cluster: "test", Name: "a", Bind: bind, MaxInFlight: 1e6, MaxBytes: 1 << 30})
	must(err)
	t.Cleanup(func() { _ = c.Close() })
	must(c.Promote(cache.Reign{Epoch: 3, Instance: c.Instance()}))
	entries, err := c.Named(cache.DefaultName)
	must(err)
	var all []mirror.Message
	for n := range waiting {
		const payload = `{"flow":2,"state":"running","created":1798761600000,"listens":true}` + "\n" + `{"open":true}`
		all = append(all, mirror.Message{ID: fmt.Sprint("flow/w/", n), Epoch: 2, Payload: []byte(payload)})
	}
	for _, m := range append(all, others...) {
		m.State = mirror.InFlight
		value, _ := m.MarshalBinary()
		must(entries.PutInFlight(t.Context(), m.ID, value))
	}
	h := open(t.TempDir(), "a", heartbeat.InstanceID{1})
	t.Cleanup(h.Close)
	h.Observe(election.Event{Type: election.EventOpened, Epoch: 3})
	return h, c
}

func TestHistoryNamesFirstWhatWasCutOff(t *testing.T) {
	step, long := []mirror.Step{{Name: "charge", Phase: profiler.Started}}, strings.Repeat("k", 700)
	working := []byte(`{"flow":1,"open":true}`)
	h, c := inherit(t, 40,
		mirror.Message{ID: "earlier", Epoch: 1, Steps: step},
		mirror.Message{ID: "failed", Epoch: 2},
		mirror.Message{ID: "flow/w/between", Epoch: 2, Payload: working},
		mirror.Message{ID: "flow/w/charging", Epoch: 2, Payload: working, Steps: step},
		mirror.Message{ID: long, Epoch: 2, Steps: step})
	h.RecordLeftovers(c)
	got := h.View().Terms[0].Messages
	if len(got) != maxIDsPerTerm ||
		!slices.Equal(got[:4], []string{"flow/w/charging", long, "flow/w/between", "earlier"}) {
		t.Errorf("the history names %.20q", got)
	}
	if got := firstDistinctIDs([]string{"b"}, []string{"a", "b"}); !slices.Equal(got, []string{"b", "a"}) {
		t.Errorf("the names are %q", got)
	}
}

func TestHistoryWithLongIDsCanBeReadAgain(t *testing.T) {
	t.Parallel()
	dir, ids := t.TempDir(), slices.Repeat([]string{strings.Repeat("<", 700)}, maxIDsPerTerm)
	h := open(dir, "a", heartbeat.InstanceID{1})
	h.Terms = slices.Repeat([]admin.Term{{Left: admin.Left{Messages: ids}}}, termsWithIDs)
	if err := h.save(); err != nil {
		t.Fatal(err)
	}
	got := open(dir, "a", heartbeat.InstanceID{1}).Terms
	if len(got) != termsWithIDs || !slices.Equal(got[len(got)-1].Messages, ids) {
		t.Errorf("%d terms were read, or the last one lacks ids", len(got))
	}
}

// BenchmarkRecordLeftovers measures what the history adds to a takeover with 100,000 runs in flight.
func BenchmarkRecordLeftovers(b *testing.B) {
	h, c := inherit(b, 100_000)
	for b.Loop() {
		h.RecordLeftovers(c)
	}
}
