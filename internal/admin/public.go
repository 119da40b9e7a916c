package admin

import (
	"net/http"
	"path/filepath"
	"slices"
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
func (a *api) statusFor(r *http.Request) Status {
	s := a.Node.Status()
	if isStranger(r) {
		return s.public()
	}
	return s
}

func (s Status) public() Status {
	p := Status{
		Redacted:       true,
		Schema:         s.Schema,
		Cluster:        s.Cluster,
		Instance:       s.Instance.public(),
		Service:        publicOrNil(s.Service, Service.public),
		Master:         s.Master,
		Peers:          publicEach(s.Peers, Peer.public),
		Votes:          s.Votes,
		Missing:        s.Missing,
		Cache:          publicOrNil(s.Cache, Cache.public),
		Settings:       s.Settings,
		Comparison:     s.Comparison,
		PromotionOrder: s.PromotionOrder,
		Workload:       publicOrNil(s.Workload, Workload.public),
		Packets:        s.Packets,
		Problems:       publicEach(s.Problems, Finding.publicWithSummary),
		Causes:         s.Causes,
		Advice:         publicEach(s.Advice, Finding.publicWithSummary),

		WarningsUnknown: withheld(s.WarningsUnknown),
	}

	// Each alarm repeats the text of a finding.
	findings := slices.Concat(s.Problems, s.Advice)
	for _, alarm := range s.Alarms {
		if i := slices.IndexFunc(findings, func(f Finding) bool { return f.Text == alarm }); i >= 0 {
			p.Alarms = append(p.Alarms, findings[i].Code)
		}
	}
	return p
}

func (i Instance) public() Instance {
	return Instance{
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
		Unready:          ListOf(publicEach(i.Unready.Items(), Finding.public)),
		StartFailed:      i.StartFailed,
		Starting:         i.Starting,
		MaintenanceUntil: i.MaintenanceUntil,
	}
}

func (p Peer) public() Peer {
	return Peer{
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
		Unready:       ListOf(publicEach(p.Unready.Items(), Finding.public)),
		StartFailed:   p.StartFailed,
		Version:       p.Version,
		URL:           p.URL,
	}
}

// publicBarred returns the code of the reason whose text is barred.
func publicBarred(barred string, unready List[Finding]) string {
	for _, f := range unready.Items() {
		if f.Text == barred {
			return f.Code
		}
	}
	return withheld(barred)
}

func (s Service) public() Service {
	return Service{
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

func (c Cache) public() Cache {
	return Cache{
		Name:           c.Name,
		Entries:        c.Entries,
		InFlight:       c.InFlight,
		Seq:            c.Seq,
		InSync:         c.InSync,
		Copy:           publicOrNil(c.Copy, CacheCopy.public),
		CopyingPercent: c.CopyingPercent,
		Lost:           withheld(c.Lost),
		Commit:         c.Commit,
		CommitWhy:      withheld(c.CommitWhy),
	}
}

func (c CacheCopy) public() CacheCopy {
	return CacheCopy{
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

func (w Workload) public() Workload {
	p := Workload{State: w.State, PID: w.PID, Restarts: w.Restarts}
	if len(w.Command) > 0 {
		p.Command = []string{filepath.Base(w.Command[0])}
	}
	if w.LastExit != nil {
		p.LastExit = &Exit{Time: w.LastExit.Time, Result: notPublic}
	}
	if w.Declared != nil {
		p.Declared = &Declaration{State: w.Declared.State}
	}
	return p
}

func (f Finding) public() Finding { return Finding{Code: f.Code, Text: f.Code} }

// publicWithSummary adds what the manual says about the code, if it is that of a problem.
func (f Finding) publicWithSummary() Finding {
	p := f.public()
	p.Summary = "The details are not public."
	if i := slices.IndexFunc(problemTable, func(e ProblemEntry) bool { return e.Code == f.Code }); i >= 0 {
		p.Summary = problemTable[i].Meaning
	}
	return p
}

func (h History) public() History {
	return History{
		Terms:    publicEach(h.Terms, Term.public),
		Changes:  publicEach(h.Changes, Change.public),
		Instance: h.Instance,
		ID:       h.ID,
		Now:      h.Now,
		DownOn:   h.DownOn,
		Unheard:  h.Unheard,
	}
}

func (t Term) public() Term {
	return Term{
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
		Left:      Left{InFlight: t.InFlight, Done: t.Done, Failed: t.Failed, Removed: t.Removed},
	}
}

func (c Change) public() Change { return Change{Time: c.Time, Instance: c.Instance, What: notPublic} }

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
