package messages

import (
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// searchIndex spares a search the decoding of a block's plain messages. A plain message has succeeded at once, and has
// no text but its key and the names of its workflow and step.
type searchIndex struct {
	plain  int      // the number of plain messages
	names  []string // each workflow and each step of the plain messages, once
	others []byte   // the places of all other messages
}

// add notes the message m, which has this place in its block.
func (x *searchIndex) add(place byte, m *kinds.Entry, hasLabels bool) {
	hasFailure := m.Error != "" || m.FailedStep != ""
	hasOtherText := hasLabels || hasFailure || m.ID != m.Cached.Key
	if hasOtherText || !m.IsMessage() || !m.HasSucceededAtOnce() {
		x.others = append(x.others, place)
		return
	}

	x.plain++
	for _, name := range []string{m.Workflow, m.Step} {
		if !slices.Contains(x.names, name) {
			x.names = append(x.names, name)
		}
	}
}

// walk visits each entry of a block that may match a search. An empty search is in every name.
func (x *searchIndex) walk(blocks cachetypes.Blocks, block int, s *deliverySearch, visit func(*cache.Entry)) {
	if x.plain <= len(x.others) || s.isEffectKey || slices.ContainsFunc(x.names, s.isIn) {
		blocks.Walk(block, nil, visit)
		return
	}

	isInKey := func(key string) bool { return s.isIn(key) || strings.HasPrefix(strings.ToLower(key), s.request) }
	blocks.Walk(block, isInKey, visit)
	if x.others != nil {
		blocks.WalkPlaces(block, x.others, func(_ byte, e *cache.Entry) {
			if !isInKey(e.Key) { // The first walk has visited the rest.
				visit(e)
			}
		})
	}
}
