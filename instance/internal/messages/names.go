package messages

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file finds a message by what people know in place of its id.

// nameLookup finds a message if none has the id of.ID.
type nameLookup func(of admin.MessageRef, source admin.MessageSource) (kinds.Entry, error)

// allNamed returns the messages of the requests with the idempotency key of.ID, and of the files with that name. The
// newest comes first.
func (a *API) allNamed(of admin.MessageRef) (all []kinds.Entry) {
	// The id of a file has its name as it is. That of a request has its key escaped, with the quotes of its header.
	names := []string{strings.ToValidUTF8(of.ID, "?"), delivery.EscapeKey(of.ID), delivery.EscapeKey(`"` + of.ID + `"`)}

	for _, name := range slices.Compact(names) {
		for _, id := range a.entries.IDsNamed(name) {
			if f, ok := a.get(id); ok && f.IsDelivery() && isInWorkflow(&f, of) {
				all = append(all, f)
			}
		}
	}

	slices.SortFunc(all, func(x, y kinds.Entry) int {
		return cmp.Or(cmp.Compare(y.Updated, x.Updated), strings.Compare(x.ID, y.ID))
	})
	return all
}

// findByName returns the one message of a request with the idempotency key of.ID, or of a file with that name.
func (a *API) findByName(of admin.MessageRef, source admin.MessageSource) (kinds.Entry, error) {
	all := a.allNamed(of)
	switch len(all) {
	case 0:
		return kinds.Entry{}, a.notFoundError(of, source)
	case 1:
		return all[0], nil
	}
	return kinds.Entry{}, a.severalError(of, all)
}

// lookupForChange is like findByName for a subcommand that changes the message. It accepts no idempotency key, because
// callers choose those. The request that is meant may be archived, and the only match is then another caller's.
func (a *API) lookupForChange(subcommand shell.Literal) nameLookup {
	return func(of admin.MessageRef, source admin.MessageSource) (kinds.Entry, error) {
		all := a.allNamed(of)
		isRequest := func(f kinds.Entry) bool { return new(f.Record()).Origin() == record.FromRequest }
		if !slices.ContainsFunc(all, isRequest) {
			return a.findByName(of, source)
		}

		lines := []string{fmt.Sprintf("%.200q is no whole id, but the key of these messages:", of.ID)}
		lines = append(lines, a.listNamed(all, func(f *kinds.Entry) string {
			return a.cfg.Target.Print(commandFor(subcommand, of, f.ID))
		})...)
		return kinds.Entry{}, apierror.New(admin.KindUsage, strings.Join(lines, "\n"),
			"check whose request it is, because several callers may use one key, and an archived request is not listed")
	}
}

// commandFor returns the command that repeats a change with another id.
func commandFor(subcommand shell.Literal, of admin.MessageRef, id string) shell.Command {
	c := shell.Interlok(subcommand)
	if of.Corrected {
		c = c.Then("--corrected")
	}
	return c.Then("", shell.Operands(id)...)
}

func isInWorkflow(f *kinds.Entry, of admin.MessageRef) bool {
	return of.Workflow == "" || of.Workflow == f.Workflow
}

// severalError returns the API error that lists the newest of the messages with one name.
func (a *API) severalError(of admin.MessageRef, all []kinds.Entry) error {
	lines := []string{fmt.Sprintf("%d messages have the key or name %.200q:", len(all), of.ID)}
	lines = append(lines, a.listNamed(all, func(f *kinds.Entry) string { return shell.Quote(f.ID) })...)
	return apierror.New(admin.KindUsage, strings.Join(lines, "\n"), "pass the whole id of one of them")
}

// listNamed returns a line for each of the first messages. The line begins with the result of head, and its rest is a
// comment for the shell.
func (a *API) listNamed(all []kinds.Entry, head func(*kinds.Entry) string) (lines []string) {
	for _, f := range all[:min(len(all), maxNamed)] {
		age := (time.Duration(ageOf(&f)) * time.Millisecond).Round(time.Second)
		lines = append(lines, fmt.Sprintf("  %s  # %s in the workflow %.64q, changed %v ago",
			head(&f), a.kindOf(&f).State(&f), f.Workflow, age))
	}
	if older := len(all) - maxNamed; older > 0 {
		lines = append(lines, fmt.Sprintf("  and %d older ones", older))
	}
	return lines
}

// findByEffect returns the message that has an effect or a step with the idempotency key of.ID. For an effect it reads
// the whole cache, because those keys are hashes.
func (a *API) findByEffect(ctx context.Context, of admin.MessageRef) (f kinds.Entry, found bool) {
	if run := a.cfg.Runs.OwnerOfStep(of.ID); run != "" {
		f, found = a.get(run)
		return f, found && !f.IsMessage() && isInWorkflow(&f, of)
	}

	search := newDeliverySearch(of.ID)
	if !search.isEffectKey {
		return f, false
	}

	id := ""
	var m kinds.Entry
	a.entries.Walk("", func(e *cache.Entry) bool {
		if m.Read(e) && m.IsDelivery() && search.isKeyOfEffect(new(m.Record())) {
			id = strings.Clone(m.ID)
		}
		return id == "" && ctx.Err() == nil
	})

	f, found = a.get(id)
	return f, found && isInWorkflow(&f, of)
}

// needsIDError returns the API error for a change that does not accept the text by which the message f was found.
func needsIDError(text string, f *kinds.Entry) error {
	return apierror.New(admin.KindUnknown, fmt.Sprintf("%.200q is not the id of a message", text),
		"it belongs to the message "+shell.Quote(f.ID)+"; pass that id")
}

// archiveHint says whether a message that was not found may be in the archive, and how to ask for it there.
func (a *API) archiveHint(workflow string) string {
	mayHaveIt := func(s archive.Status) bool { return s.IDs > 0 && cmp.Or(workflow, s.Workflow) == s.Workflow }
	if !slices.ContainsFunc(a.cfg.Cache.Archive().Status(), mayHaveIt) {
		return "no archived message can be meant, so it never began, or has ended and was forgotten"
	}

	return "an archived message may be meant, which is found only by its whole id: that is KEY@HASH for a request, " +
		"where HASH is the first 32 digits of `printf %s CALLER | sha256sum`, and NAME@HASH for the file done/HASH/NAME"
}
