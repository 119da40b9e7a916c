package messages

import (
	"bytes"
	"compress/gzip"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// pinnedFile has the values that the releases have left in test/compat/stored, and a sample of those that the models of
// the hooks produce. Each has the answers of `messages show`. After an intended change of an answer, record them again
// with UPDATE_GOLDEN=1. The values never change.
const pinnedFile = "testdata/pinned.json.gz"

// pinnedCache is the content of one cache.
type pinnedCache struct {
	Origin  string        `json:"origin"`
	Entries []pinnedEntry `json:"entries"`
}

type pinnedEntry struct {
	Key      []byte `json:"key"`
	Value    []byte `json:"value"`
	InFlight bool   `json:"inFlight"`
	// Shown has the answer for an entry that was just written, and the one for an entry that is an hour old.
	Shown [2]jsontext.Value `json:"shown"`
}

func TestStoredValuesAreShownAsPinned(t *testing.T) {
	t.Parallel()
	all := readPinned(t)
	isRecording := os.Getenv("UPDATE_GOLDEN") != ""
	step := system.Count(5, 1)
	if isRecording {
		step = 1
	}

	for _, pinned := range all {
		synctest.Test(t, func(t *testing.T) {
			// The answers have ages, so the simulated clock stands at a fixed time after the last recording.
			time.Sleep(time.Until(time.Date(2027, time.January, 9, 0, 0, 0, 0, time.UTC)))
			a := loneMasterWith(t, pinned.Entries)

			for i := 0; i < len(pinned.Entries); i += step {
				e := &pinned.Entries[i]
				for at, age := range []time.Duration{0, time.Hour} {
					a.clockOffset = age
					got := showAsJSON(t, a, string(e.Key))
					if isRecording {
						e.Shown[at] = got
					} else if !bytes.Equal(got, e.Shown[at]) {
						t.Errorf("%q of %s at the age %v:\n got %s\nwant %s",
							e.Key, pinned.Origin, age, got, e.Shown[at])
					}
				}
			}
		})
	}

	if isRecording {
		writePinned(t, all)
	}
}

func showAsJSON(t *testing.T, a *API, key string) jsontext.Value {
	var answer any
	answer, err := a.Show(t.Context(), admin.MessageRef{ID: key}, false)
	if err != nil {
		answer = err.Error()
	}

	text, err := json.Marshal(answer, json.Deterministic(true), jsontext.AllowInvalidUTF8(true))
	check(t, err)
	return text
}

// loneMasterWith returns the API of a master that has these entries, and neither a slave nor a service.
func loneMasterWith(t *testing.T, entries []pinnedEntry) *API {
	began := time.Now()
	host := cachetest.NewFabric(1).Host("a")
	c, err := cache.Open(cache.Config{
		Cluster: "test",
		Name:    "a",
		Bind:    netip.AddrPortFrom(host.Addr(), 4448),
		Network: host,
		Format:  mirror.Format(),
		Now:     func() time.Duration { return time.Since(began) },
	})
	check(t, err)
	t.Cleanup(func() { check(t, c.Close()) })
	check(t, c.Promote(cache.Reign{Epoch: 1000, Instance: c.Instance()}))

	hooks, err := mirror.New(mirror.Config{Cache: c, Instance: "a"})
	check(t, err)
	engine := runs.New(runs.Config{Cache: c.Internal(), Entries: defaultCache(c), Instance: "a"})
	records := hooks.Deliveries().(ledger.Keeper).Ledger()
	board := new(notices.Board)
	a, err := newAPI(engine, Config{
		Cache:           c.Internal(),
		Mirror:          hooks,
		Ledger:          records,
		Status:          func() admin.Status { return admin.Status{} },
		TrustedSince:    func() uint64 { return 0 },
		Notices:         board,
		MasterConsumers: board.Consumers,
	})
	check(t, err)

	for _, e := range entries {
		_, err := a.entries.Write(t.Context(), string(e.Key), e.Value, e.InFlight)
		check(t, err)
	}
	return a
}

func readPinned(t *testing.T) (all []pinnedCache) {
	compressed, err := os.ReadFile(pinnedFile)
	check(t, err)
	text, err := gzip.NewReader(bytes.NewReader(compressed))
	check(t, err)
	check(t, json.UnmarshalRead(text, &all))

	if len(all) == 0 {
		t.Fatal("no value is pinned")
	}
	return all
}

func writePinned(t *testing.T, all []pinnedCache) {
	var compressed bytes.Buffer
	text := gzip.NewWriter(&compressed)
	check(t, json.MarshalWrite(text, all))
	check(t, text.Close())
	check(t, os.WriteFile(pinnedFile, compressed.Bytes(), 0o644))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
