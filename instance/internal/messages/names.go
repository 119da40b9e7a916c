package messages

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/apierror"
	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// This file finds a message by what people know in place of its id.

// findByName returns the one message of a request with the idempotency key of.ID, or of a file with that name.
func (a *API) findByName(of admin.MessageRef, source admin.MessageSource) (storedMessage, error) {
	// The id of a file has its name as it is. That of a request has its key escaped, with the quotes of its header.
	names := []string{strings.ToValidUTF8(of.ID, "?"), delivery.EscapeKey(of.ID), delivery.EscapeKey(`"` + of.ID + `"`)}

	var all []storedMessage
	for _, name := range slices.Compact(names) {
		for _, id := range a.entries.IDsNamed(name) {
			if f, ok := a.get(id); ok && f.IsDelivery() && isInWorkflow(&f, of) {
				all = append(all, f)
			}
		}
	}

	switch len(all) {
	case 0:
		return storedMessage{}, a.notFoundError(of, source)
	case 1:
		return all[0], nil
	}
	return storedMessage{}, severalError(of, all)
}

func isInWorkflow(f *storedMessage, of admin.MessageRef) bool {
	return of.Workflow == "" || of.Workflow == f.Workflow
}

// severalError returns the API error that lists the newest of the messages with one name.
func severalError(of admin.MessageRef, all []storedMessage) error {
	slices.SortFunc(all, func(x, y storedMessage) int {
		return cmp.Or(cmp.Compare(y.Updated, x.Updated), strings.Compare(x.ID, y.ID))
	})

	lines := []string{fmt.Sprintf("%d messages have the key or name %.200q:", len(all), of.ID)}
	for _, f := range all[:min(len(all), maxNamed)] {
		age := (time.Duration(ageOf(&f.Envelope)) * time.Millisecond).Round(time.Second)
		lines = append(lines, fmt.Sprintf("  %s  %s in the workflow %.64q, changed %v ago",
			shell.Quote(f.ID), stateOf(&f.Envelope), f.Workflow, age))
	}
	if older := len(all) - maxNamed; older > 0 {
		lines = append(lines, fmt.Sprintf("  and %d older ones", older))
	}
	return apierror.New(admin.KindUsage, strings.Join(lines, "\n"), "pass the whole id of one of them")
}

// findByEffect returns the message that has an effect or a step with the idempotency key of.ID. For an effect it reads
// the whole cache, because those keys are hashes.
func (a *API) findByEffect(ctx context.Context, of admin.MessageRef) (f storedMessage, found bool) {
	search := a.newDeepSearch(of.ID)
	if search.run != "" {
		f, found = a.get(search.run)
		return f, found && !f.IsMessage() && isInWorkflow(&f, of)
	}
	if !search.isEffectKey {
		return f, false
	}

	id := ""
	a.entries.Walk("", func(e *cache.Entry) bool {
		if m, ok := decode(e); ok && m.IsDelivery() && search.isKeyOfEffect(new(m.Record())) {
			id = strings.Clone(m.ID)
		}
		return id == "" && ctx.Err() == nil
	})

	f, found = a.get(id)
	return f, found && isInWorkflow(&f, of)
}

// needsIDError returns the API error for a change that does not accept the text by which the message f was found.
func needsIDError(text string, f *storedMessage) error {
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
