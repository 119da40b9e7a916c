package adminserver

import (
	"net/http"
	"path/filepath"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// This file lists what a stranger may read. A stranger is a caller who is neither the instance's user nor root, and has
// no token. Each function copies the public fields by name, so that a new field is private until it is added here.
// Free text is never public, because it can quote the id of a message, an error, or the output of a command.

// stranger is the RemoteAddr that marks the request of a stranger.
const stranger = "another user"

// notPublic replaces a text whose presence has a meaning.
const notPublic = "the details are not public"

func isStranger(r *http.Request) bool { return r.RemoteAddr == stranger }

// statusFor returns as much of the status as the sender of a request may read.
func (a *api) statusFor(r *http.Request) admin.Status {
	s := a.Node.Status()
	if isStranger(r) {
		return publicStatus(s)
	}
	if isReader(r) {
		return readersStatus(s)
	}
	return s
}

func publicStatus(s admin.Status) admin.Status {
	p := admin.Status{
		Redacted:       true,
		Schema:         s.Schema,
		Cluster:        s.Cluster,
		Instance:       publicInstance(s.Instance),
		Service:        publicOrNil(s.Service, publicService),
		Master:         s.Master,
		Peers:          publicEach(s.Peers, publicPeer),
		Votes:          s.Votes,
		Missing:        s.Missing,
		Cache:          publicOrNil(s.Cache, publicCache),
		Settings:       s.Settings,
		Comparison:     s.Comparison,
		PromotionOrder: s.PromotionOrder,
		Workload:       publicOrNil(s.Workload, publicWorkload),
		Packets:        s.Packets,
		Problems:       publicEach(s.Problems, publicFindingWithSummary),
		Causes:         s.Causes,
		Advice:         publicEach(s.Advice, publicFindingWithSummary),

		WarningsUnknown: withheld(s.WarningsUnknown),
	}

	// Each alarm repeats the text of a finding.
	findings := slices.Concat(s.Problems, s.Advice)
	for _, alarm := range s.Alarms {
		if i := slices.IndexFunc(findings, func(f admin.Finding) bool { return f.Text == alarm }); i >= 0 {
			p.Alarms = append(p.Alarms, findings[i].Code)
		}
	}
	return p
}

func publicInstance(i admin.Instance) admin.Instance {
	return admin.Instance{
		Name:             i.Name,
		ID:               i.ID,
		Role:             i.Role,
		State:            i.State,
		Position:         i.Position,
		Epoch:            i.Epoch,
		Since:            i.Since,
		PID:              i.PID,
		Version:          i.Version,
		Candidate:        i.Candidate,
		Barred:           publicBarred(i.Barred, i.Unready),
		Unready:          admin.ListOf(publicEach(i.Unready.Items(), publicFinding)),
		StartFailed:      i.StartFailed,
		Starting:         i.Starting,
		MaintenanceUntil: i.MaintenanceUntil,
	}
}

func publicPeer(p admin.Peer) admin.Peer {
	return admin.Peer{
		Name:          p.Name,
		ID:            p.ID,
		Role:          p.Role,
		Position:      p.Position,
		Epoch:         p.Epoch,
		LastContactMs: p.LastContactMs,
		Address:       p.Address,
		CacheSeq:      p.CacheSeq,
		State:         p.State,
		Candidate:     p.Candidate,
		Barred:        publicBarred(p.Barred, p.Unready),
		Unready:       admin.ListOf(publicEach(p.Unready.Items(), publicFinding)),
		StartFailed:   p.StartFailed,
		Version:       p.Version,
		URL:           p.URL,
	}
}

// publicBarred returns the code of the reason whose text is barred.
func publicBarred(barred string, unready admin.List[admin.Finding]) string {
	for _, f := range unready.Items() {
		if f.Text == barred {
			return f.Code
		}
	}
	return withheld(barred)
}

func publicService(s admin.Service) admin.Service {
	return admin.Service{
		State:        s.State,
		Instance:     s.Instance,
		Since:        s.Since,
		OrEarlier:    s.OrEarlier,
		Why:          withheld(s.Why),
		Successor:    s.Successor,
		FailingSince: s.FailingSince,
		Units:        s.Units,
		Addresses:    s.Addresses,
	}
}

func publicCache(c admin.Cache) admin.Cache {
	return admin.Cache{
		Name:           c.Name,
		Entries:        c.Entries,
		InFlight:       c.InFlight,
		Seq:            c.Seq,
		InSync:         c.InSync,
		Copy:           publicOrNil(c.Copy, publicCacheCopy),
		CopyingPercent: c.CopyingPercent,
		Lost:           withheld(c.Lost),
		Commit:         c.Commit,
		CommitWhy:      withheld(c.CommitWhy),
	}
}

func publicCacheCopy(c admin.CacheCopy) admin.CacheCopy {
	return admin.CacheCopy{
		Of:            c.Of,
		Connected:     c.Connected,
		Behind:        c.Behind,
		LastContactMs: c.LastContactMs,
		InStep:        c.InStep,
		Snapshot:      c.Snapshot,
		NoCopy:        c.NoCopy,
		Through:       c.Through,
		UnchangedMs:   c.UnchangedMs,
		Stuck:         withheld(c.Stuck),
	}
}

func publicWorkload(w admin.Workload) admin.Workload {
	p := admin.Workload{State: w.State, PID: w.PID, Restarts: w.Restarts}
	if len(w.Command) > 0 {
		p.Command = []string{filepath.Base(w.Command[0])}
	}
	if w.LastExit != nil {
		p.LastExit = &admin.Exit{Time: w.LastExit.Time, Result: notPublic}
	}
	if w.Declared != nil {
		p.Declared = &admin.Declaration{State: w.Declared.State}
	}
	return p
}

func publicFinding(f admin.Finding) admin.Finding { return admin.Finding{Code: f.Code, Text: f.Code} }

// publicFindingWithSummary adds what the manual says about the code, if it is that of a problem.
func publicFindingWithSummary(f admin.Finding) admin.Finding {
	p := publicFinding(f)
	p.Summary = "The details are not public."
	table := admin.ProblemTable()
	if i := slices.IndexFunc(table, func(e admin.ProblemEntry) bool { return e.Code == f.Code }); i >= 0 {
		p.Summary = table[i].Meaning
	}
	return p
}

func publicHistory(h admin.History) admin.History {
	return admin.History{
		Terms:    publicEach(h.Terms, publicTerm),
		Changes:  publicEach(h.Changes, publicChange),
		Instance: h.Instance,
		ID:       h.ID,
		Now:      h.Now,
		DownOn:   h.DownOn,
		Unheard:  h.Unheard,
	}
}

func publicTerm(t admin.Term) admin.Term {
	return admin.Term{
		Instance:  t.Instance,
		ID:        t.ID,
		Identity:  t.Identity,
		Address:   t.Address,
		Epoch:     t.Epoch,
		From:      t.From,
		To:        t.To,
		Cause:     t.Cause,
		Forced:    t.Forced,
		Worked:    t.Worked,
		IdleMs:    t.IdleMs,
		OutagesMs: t.OutagesMs,
		UnreadyMs: t.UnreadyMs,
		GapMs:     t.GapMs,
		UnseenMs:  t.UnseenMs,
		Left:      admin.Left{InFlight: t.InFlight, Done: t.Done, Failed: t.Failed, Removed: t.Removed},
	}
}

func publicChange(c admin.Change) admin.Change {
	return admin.Change{Time: c.Time, Instance: c.Instance, What: notPublic}
}

// withheld replaces a text with notPublic, unless it is empty.
func withheld(text string) string {
	if text == "" {
		return ""
	}
	return notPublic
}

func publicOrNil[T any](value *T, public func(T) T) *T {
	if value == nil {
		return nil
	}
	return new(public(*value))
}

// publicEach returns the public parts of the items. An empty list stays nil or not nil, because JSON shows that.
func publicEach[T any](items []T, public func(T) T) []T {
	items = slices.Clone(items)
	for i, item := range items {
		items[i] = public(item)
	}
	return items
}
