package cache

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// write writes entries without waiting for a commit.
func (i *instance) write(value string, inFlight bool, keys ...string) {
	i.t.Helper()
	for _, key := range keys {
		if _, err := i.named().Write(i.t.Context(), key, []byte(value), inFlight); err != nil {
			i.t.Fatal(err)
		}
	}
}

// returnTo makes a deposed master follow the master of epoch 2, and returns what that one then has in flight.
func (i *instance) returnTo(m *instance) []string {
	i.t.Helper()
	i.Follow(m.term(2), m.Addr())
	await(i.t, "diverged entries", func() bool { return len(i.named().Orphans()) > 0 && len(m.named().Orphans()) > 0 })
	return m.flying()
}

func TestEndedWorkIsNotRevived(t *testing.T) {
	t.Run("evicted", func(t *testing.T) { checkRevived(t, 1, 1, "again=a*", "new=a*") })
	t.Run("beyond the ring", func(t *testing.T) { checkRevived(t, 100, MaxValue, "again=a*", "new=a*") })
	// Nothing shows any more whether the cluster has finished these two as well.
	t.Run("evicted beyond the ring", func(t *testing.T) { checkRevived(t, 1, MaxValue) })
}

// checkRevived lets a deposed master return to a cache of so many entries, which has written three values of a size.
func checkRevived(t *testing.T, entries, size int, want ...string) {
	small := func(cfg *Config) {
		cfg.Caches, cfg.RingBytes = []Spec{{Name: DefaultName, MaxEntries: entries, Eternal: true}}, 1<<20
	}
	a, b := start(t, "a", small), start(t, "b", small)
	a.promote(1)
	a.write("begun", true, "long ago")
	a.put("again", "of yesterday")
	a.lead(1, b)
	b.Release()
	b.promote(2)
	a.write("a", true, "long ago", "removed", "evicted", "again", "new")
	if err := b.named().Remove(t.Context(), "long ago"); err != nil {
		t.Fatal(err)
	}
	b.write(string(make([]byte, size)), false, "1", "2", "3") // large ones make the log in memory forget that
	b.write("b", true, "removed")
	if err := b.named().Remove(t.Context(), "removed"); err != nil {
		t.Fatal(err)
	}
	b.write("done", false, "evicted", "4")
	if got := a.returnTo(b); !slices.Equal(got, want) {
		t.Errorf("in flight are %q, want %q", got, want)
	}
}

func TestUnacknowledgedWorkIsOnlyListed(t *testing.T) {
	system.MostlyWaits(t)
	async := func(cfg *Config) { cfg.Quorum, cfg.RunPrefix = true, "run/" }
	for name, tt := range map[string]struct {
		config func(*Config)
		voters Voters
		want   []string
	}{
		"synchronous":  {byQuorum, withVoters(), nil},
		"asynchronous": {async, withVoters(), []string{"k=a*"}},
		"committed":    {byQuorum, alone(), []string{"k=a*", "run/1=a*"}},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := start(t, "a", tt.config), start(t, "b", tt.config)
			a.promote(1)
			a.lead(1, b)
			b.Release()
			await(t, "b has left", func() bool { return len(a.Status().Followers) == 0 })
			b.promote(2)
			a.write("a", true, "k", "run/1")
			a.SetVoters(tt.voters)
			a.returnTo(b)
			b.promote(3)
			if got, listed := b.flying(), len(b.named().Orphans()); !slices.Equal(got, tt.want) || listed != 2 {
				t.Errorf("in flight are %q and %d are listed, want %q and 2", got, listed, tt.want)
			}
		})
	}
}
