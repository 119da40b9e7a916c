package cacheentry

import (
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// maxEffectIDs limits the ids that an entry lists for one name, because a loop can run thousands of effects.
const maxEffectIDs = 4

// addEffectIDs lists the ids of the effects that have the same name as another one.
func addEffectIDs(e *admin.CacheEntry, effects []record.Effect) {
	uses := map[string]int{}
	for _, effect := range effects {
		uses[effect.Name]++
	}

	for _, effect := range effects {
		if uses[effect.Name] == 1 {
			continue
		}
		if effect.State == record.EffectCompleted {
			e.PublishedIDs = withID(e.PublishedIDs, effect)
		} else {
			e.DoubtIDs = withID(e.DoubtIDs, effect)
		}
	}
}

// withID adds the id of an effect to a map, which may be nil.
func withID(ids map[string][]string, effect record.Effect) map[string][]string {
	if ids == nil {
		ids = map[string][]string{}
	}
	if len(ids[effect.Name]) < maxEffectIDs {
		ids[effect.Name] = append(ids[effect.Name], effect.ID)
	}
	return ids
}
