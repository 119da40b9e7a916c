package profile

import (
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

// An instance fetches the pages that it lacks at three occasions: when a peer announces a change, when a peer
// appears, and before a report. So an idle cluster exchanges nothing. PROTOCOL.md §6.12 has the requests.

const (
	// fetchTimeout limits the time for fetching pages in the background.
	fetchTimeout = 30 * time.Second
	// announcedTimeout limits the time for fetching the pages that a peer has announced.
	announcedTimeout = 5 * time.Second
	// maxListed limits the pages in an index, which has to fit into one answer.
	maxListed = 8000
	// withOpenRuns is the argument that requests the field Open of an index.
	withOpenRuns = "open"
)

// Peers sends requests to the other instances, which pass them to [Profile.Answer].
type Peers interface {
	Ask(ctx context.Context, q cachetypes.Question) <-chan cachetypes.Answer
	AskAt(ctx context.Context, at netip.AddrPort, q cachetypes.Question) ([]byte, error)
}

// index is the answer to [peerinfo.ProfileIndex].
type index struct {
	// Pages lists the pages of the instance, the newest first.
	Pages []header `json:"pages"`
	// Open has what is in progress on the instance.
	Open []openRow `json:"open"`
}

// openRow describes the runs of a workflow or step that are in progress.
type openRow struct {
	Workflow string `json:"workflow"`
	Step     string `json:"step"`
	Kind     string `json:"kind"`
	Count    int    `json:"count"`
	// Nanos is the sum of their durations so far.
	Nanos float64 `json:"nanos"`
}

// Answer returns the answer to a peer's question about the profile.
func (p *Profile) Answer(from netip.AddrPort, q cachetypes.Question) []byte {
	switch q.Subject {
	case peerinfo.ProfileIndex:
		b, _ := json.Marshal(p.ownIndex(q.Argument == withOpenRuns)) // Text and finite numbers can always be encoded.
		return b
	case peerinfo.ProfilePage:
		for _, page := range p.store.all() {
			if strconv.FormatUint(page.ID, 16) == q.Argument {
				return page.bytes
			}
		}
	case peerinfo.ProfileChanged:
		ctx, cancel := context.WithTimeout(context.Background(), announcedTimeout)
		defer cancel()
		p.catchUpWith(ctx, from)
	}
	return nil
}

// ownIndex describes the pages of this instance, with all that it has counted until now.
func (p *Profile) ownIndex(listsOpenRuns bool) (own index) {
	p.collect()
	for _, page := range p.store.all() {
		own.Pages = append(own.Pages, page.header)
	}
	slices.SortFunc(own.Pages, func(a, b header) int { return compareHeaders(b, a) })
	own.Pages = own.Pages[:min(len(own.Pages), maxListed)]
	if !listsOpenRuns {
		return own
	}

	var open rows[openRow]
	p.cfg.Running(func(run meter.Run) {
		r := open.of(run.Name)
		r.Count++
		r.Nanos += float64(max(0, run.Took-run.CountedTime))

		if run.NoStep > 0 {
			open.of(remainderOf(run.Workflow, admin.ProfileNoStep)).Nanos += float64(run.NoStep)
		}
		if run.Waited > 0 {
			open.of(remainderOf(run.Workflow, admin.ProfileWaiting)).Nanos += float64(run.Waited)
		}
	})
	for n, r := range open.byName {
		own.Open = append(own.Open, openRow{n.Workflow, n.Step, n.Kind, r.Count, r.Nanos})
	}
	return own
}

// announceNews is like [Profile.PassOn], but does nothing unless there are figures that it has not announced.
func (p *Profile) announceNews(ctx context.Context) {
	p.mu.Lock()
	hasNews := p.isUnannounced
	p.isUnannounced = false
	p.mu.Unlock()

	if hasNews {
		p.PassOn(ctx)
	}
}

// PassOn makes the peers fetch what this process has counted, if anything, and waits until they have.
func (p *Profile) PassOn(ctx context.Context) {
	p.collect()
	p.mu.Lock()
	hasCounted := p.hasCounted
	p.mu.Unlock()

	if hasCounted {
		for range p.cfg.Peers.Ask(ctx, cachetypes.Question{Subject: peerinfo.ProfileChanged}) {
			// A peer answers when it has fetched the pages.
		}
	}
}

// catchUp fetches the pages that any peer has and this instance lacks. It returns the indexes of the peers.
func (p *Profile) catchUp(ctx context.Context) (all []index) {
	q := cachetypes.Question{Subject: peerinfo.ProfileIndex, Argument: withOpenRuns}
	for answer := range p.cfg.Peers.Ask(ctx, q) {
		listed, _ := p.fetchListed(ctx, answer)
		all = append(all, listed)
	}
	return all
}

// fetchListed fetches the pages that a peer's index lists and this instance lacks. It returns that index, and whether
// the peer has answered each request for a page.
func (p *Profile) fetchListed(ctx context.Context, answer cachetypes.Answer) (listed index, hasAnswered bool) {
	if json.Unmarshal(answer.Body, &listed) != nil {
		return index{}, true
	}

	for _, h := range listed.Pages {
		if p.store.lacks(h) && !p.fetchPage(ctx, answer.From, h) {
			return listed, false
		}
	}
	return listed, true
}

// fetchPage fetches one page, unless it has arrived meanwhile. It returns false if the peer has not answered.
func (p *Profile) fetchPage(ctx context.Context, from netip.AddrPort, h header) bool {
	select {
	case p.fetching <- struct{}{}:
		defer func() { <-p.fetching }()
	case <-ctx.Done():
		return false
	}
	if !p.store.lacks(h) {
		return true
	}

	q := cachetypes.Question{Subject: peerinfo.ProfilePage, Argument: strconv.FormatUint(h.ID, 16)}
	b, err := p.cfg.Peers.AskAt(ctx, from, q)
	if page := parsePage(b); page != nil {
		p.store.add(page)
	}
	return err == nil
}
