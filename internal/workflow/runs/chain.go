package runs

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// The id of a child contains the id of its parent, so the ids in a chain of runs grow. Where an id would exceed the
// limit, an alias replaces the part that names the parent. Such a child has its parent's key in the first event of its
// journal.

// maxOrigin is how many bytes of the id of a chain's first run are kept in a shortened id, so that an operator
// recognises the chain.
const maxOrigin = 100

var aliasSuffix = regexp.MustCompile(`~[0-9a-f]{32}$`)

// aliasOf returns a short replacement for the first part of a child's id, for use when the id would be too long. head
// is that part: the idempotency key of the step that starts the child, up to its last slash. The result has the id of
// the chain's first run, a tilde, and a hash of head.
func aliasOf(head string) string {
	var origin string
	for _, part := range slices.Backward(strings.Split(head, "/")) {
		if !codec.StartsChild(part) {
			origin = strings.TrimLeft(aliasSuffix.ReplaceAllString(part, ""), " ")
			break
		}
	}

	sum := sha256.Sum256([]byte(head))
	return fmt.Sprintf("%s~%x", strings.ToValidUTF8(origin[:min(len(origin), maxOrigin)], ""), sum[:16])
}

// key returns the idempotency key of a step. If the step starts a child, the key is short enough to be its id.
func (a *attempt) key(slot string) string {
	key := a.run.rec.stepKey(slot)
	if len(key) <= flowapi.MaxID || !codec.StartsChild(slot) {
		return key
	}

	cut := strings.LastIndexByte(key, '/')
	alias := aliasOf(key[:cut])
	if !slices.Contains(a.aliases, alias) {
		a.aliases = append(a.aliases, alias)
	}
	return alias + key[cut:]
}

// aliasIn returns the alias in the key of a child, or "" if the key has none. The key of a child normally contains the
// workflow and the id of its parent. If that would be too long, a short alias replaces both: flow/WORKFLOW/ALIAS/STEP.
func aliasIn(child string) string {
	if strings.Count(child, "/") != 3 { // the key of a parent adds a workflow and an id
		return ""
	}
	return strings.Split(child, "/")[2]
}

// starterOf returns the key of the run that is starting the given child. If there is no such run, the result is a key
// that no run has.
func (t *term) starterOf(child string) string {
	if alias := aliasIn(child); alias != "" {
		for _, a := range t.attempts {
			if slices.Contains(a.aliases, alias) {
				return a.run.key
			}
		}
	}
	parent, _ := parentOf(child)
	return parent
}

// parent returns the key of the run that has started a child. If that can no longer be determined, the result is a key
// that no run has.
func (s store) parent(child *Record) string {
	if aliasIn(child.Message.ID) != "" {
		if events, _ := s.journal(child); len(events) > 0 && events[0].Key != "" {
			return events[0].Key
		}
	}
	parent, _ := parentOf(child.Message.ID)
	return parent
}

// parentByKey is like parent for a child whose record is not loaded.
func (s store) parentByKey(child string) string {
	if aliasIn(child) != "" {
		if rec, _ := s.load(child); rec != nil {
			return s.parent(rec)
		}
	}
	parent, _ := parentOf(child)
	return parent
}

// ParentOf returns the key of the run that has started the child with this key.
func (e *Engine) ParentOf(child string) string { return e.store.parentByKey(child) }

// reportEndOfAlias sends the end of a child to its parent if the child's id was shortened with an alias. In the runs
// that release 0.3.0 has stored, such a child may have ended without that report.
func (t *term) reportEndOfAlias(parent, child string) {
	if aliasIn(child) == "" {
		return
	}
	if rec, _ := t.newestRecord(child); rec != nil && !rec.pinned() && t.reportEnd(rec) != nil {
		t.parentsToCheck = append(t.parentsToCheck, parentToCheck{parent, time.Now()})
	}
}
