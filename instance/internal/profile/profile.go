// Package profile keeps the runs, failures, duplicates and durations of each workflow and step, for each minute of the
// last hours and each hour of the last week.
//
// Each process counts only into pages of its own. Every instance keeps a copy of all pages, and a report is their sum.
// So copies are merged by taking the newer version of each page, nothing is counted twice, and no vote is needed.
//
// Start reading at [Profile.Run]. counter.go counts, page.go and figures.go have the bytes, store.go keeps the pages,
// exchange.go and newcomers.go pass them between instances, and report.go sums them.
package profile

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

// period is how often new figures are stored, and announced to the peers. A minute is a multiple of it.
const period = time.Second

// Config holds what a Profile needs from its instance.
type Config struct {
	// Dir is the folder for the pages. It is created with the first one.
	Dir   string
	Peers Peers
	// Running visits the workflows and steps that are in progress on this instance.
	Running func(meter.Visitor)
	Log     zerolog.Logger
}

// Profile is this instance's copy of the cluster's profile. It implements [meter.Counter].
type Profile struct {
	counter
	roster
	cfg   Config
	store *store

	// fetching has an element while pages are fetched, so that no page is fetched from several peers at once.
	fetching chan struct{}

	mu sync.Mutex // guards the fields below
	// drafts has this process's pages of the present minute and hour.
	drafts [len(scales)]draft
	// collectedAt is when the counter was last emptied.
	collectedAt time.Time
	// isUnannounced says that the drafts have changed since the last announcement.
	isUnannounced bool
	// hasCounted says that this process has stored a page of its own.
	hasCounted bool
}

// Open loads the stored pages. It skips those that it cannot read, because a peer may have them.
func Open(cfg Config) *Profile {
	return &Profile{
		roster: roster{
			present: map[cachetypes.InstanceID]bool{},
			unasked: map[cachetypes.InstanceID]netip.AddrPort{},
		},
		cfg:         cfg,
		store:       openStore(cfg.Dir, cfg.Log),
		fetching:    make(chan struct{}, 1),
		collectedAt: time.Now(),
	}
}

// Run stores and exchanges the pages until ctx ends. A slow disk and a slow peer do not delay each other.
func (p *Profile) Run(ctx context.Context) error {
	var parts sync.WaitGroup
	parts.Go(func() { p.store.keepSaved(ctx) })
	parts.Go(func() { p.catchUpWithNewPeers(ctx) })

	var announcements sync.WaitGroup
	for awaitMultiple(ctx, period) {
		p.collect()
		announcements.Go(func() { p.announceNews(ctx) })
	}

	announcements.Wait()
	parts.Wait()
	p.collect()
	p.store.save()
	return nil
}

// awaitMultiple waits until the clock shows the next multiple of d. It returns false if ctx ends first.
func awaitMultiple(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(time.Until(time.Now().Truncate(d).Add(d))):
		return true
	}
}

// collect moves the counter's figures into this process's pages. They count for the time of the previous call, and Run
// makes a call at the beginning of each minute.
func (p *Profile) collect() {
	p.mu.Lock()
	defer p.mu.Unlock()

	at := p.collectedAt
	p.collectedAt = time.Now()

	p.publish(&p.drafts, at, &p.counter)
	for minute, c := range p.takeEarlier() {
		p.publish(new([len(scales)]draft), minute, c)
	}
}

// publish moves a counter's figures for the time at into the drafts, and stores those. The caller holds p.mu.
func (p *Profile) publish(drafts *[len(scales)]draft, at time.Time, c *counter) {
	hasChanged := false
	for name, f := range c.take() {
		hasChanged = true
		for s := range scales {
			drafts[s].add(scale(s), at, name, f)
		}
	}
	if !hasChanged {
		return
	}

	p.isUnannounced = true
	p.hasCounted = true
	for s := range scales {
		p.store.add(drafts[s].nextVersion())
	}
}
