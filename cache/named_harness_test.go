package cache

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
)

// socketlessCache returns a cache on a simulated network. It is not run, so only the test changes its state.
func socketlessCache(t *testing.T, changes ...func(*Config)) *instance {
	t.Helper()
	return opened(t, func(cfg *Config) {
		cfg.Network = newGossipNet().host(1)
		cfg.MaxBytes = lowestMaxBytes
		for _, change := range changes {
			change(cfg)
		}
	})
}

// socketlessMaster is like socketlessCache, but returns a master. With Config.Quorum it has too few votes, so it
// commits only when the test calls commitWithOwnVote.
func socketlessMaster(t *testing.T, changes ...func(*Config)) *instance {
	t.Helper()
	a := socketlessCache(t, changes...)
	a.SetVoters(withVoters())
	a.promote(1)
	return a
}

// commitWithOwnVote makes a socketlessMaster commit its whole log. Later writes stay uncommitted again.
func (i *instance) commitWithOwnVote() {
	i.SetVoters(alone())
	i.SetVoters(withVoters())
}

// withDefaultSpec configures the default cache, as the only one.
func withDefaultSpec(spec Spec) func(*Config) {
	spec.Name = DefaultName
	return func(cfg *Config) { cfg.Caches = []Spec{spec} }
}

// withOtherCache adds a cache with the name "other", which is configured like the first one.
func withOtherCache(cfg *Config) {
	other := cfg.Caches[0]
	other.Name = "other"
	cfg.Caches = append(cfg.Caches, other)
}

// cacheNamed returns a named cache that has to exist.
func (i *instance) cacheNamed(name string) *Named {
	i.t.Helper()
	n, err := i.Named(name)
	wantCallResult(i.t, "Named", err, nil)
	return n
}

// wantCallResult ends the test unless the error of a call matches want.
func wantCallResult(t *testing.T, call string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s = %v, want %v", call, got, want)
	}
}

// wantKeysInAnyOrder compares two lists of keys. A key that is listed twice counts twice.
func wantKeysInAnyOrder(t *testing.T, call string, got []string, want ...string) {
	t.Helper()
	got = slices.Sorted(slices.Values(got))
	want = slices.Sorted(slices.Values(want))
	if !slices.Equal(got, want) {
		t.Errorf("%s = %q, want %q", call, got, want)
	}
}

// impatientContext returns a context that has ended. With it, a call that would wait fails with context.Canceled.
func impatientContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// putUncommitted makes a put that stays hidden from readers until the next commit.
func (i *instance) putUncommitted(key, value string) {
	i.t.Helper()
	wantCallResult(i.t, "Put", i.named().Put(impatientContext(), key, []byte(value)), context.Canceled)
}

// removeUncommitted makes a removal that stays hidden from readers until the next commit.
func (i *instance) removeUncommitted(key string) {
	i.t.Helper()
	wantCallResult(i.t, "Remove", i.named().Remove(impatientContext(), key), context.Canceled)
}

// blockedInBubble starts a call in a synctest bubble, checks that it blocks, and returns a channel for its result.
func blockedInBubble(t *testing.T, call func() error) <-chan error {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- call() }()

	synctest.Wait()
	if len(done) > 0 {
		t.Fatalf("the call returned %v, want it to wait", <-done)
	}
	return done
}

// changesReportedAfter returns what a watcher of n receives if it begins at a position. It needs a synctest bubble.
func changesReportedAfter(t *testing.T, n *Named, at Pos) (all []Change) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := blockedInBubble(t, func() error {
		return n.WatchFrom(ctx, at, func(changes []Change) { all = append(all, changes...) })
	})

	cancel()
	ends(t, done, nil)
	return all
}
