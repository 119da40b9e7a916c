package cache

import (
	"math"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// IDsNamed is called by the instance, and programs do not need it. It returns the ids of the form name@HASH that this
// cache has, in no order, for [Named.Message]. It does not scan the entries.
func (n *Named) IDsNamed(name string) (ids []string) {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()

	slots := &n.table().slots
	if slots.names.items == nil {
		return nil
	}

	slots.names.items.AscendRange(nameItem(name, 0), nameItem(name, math.MaxUint32), func(item uint64) bool {
		key := slots.at(uint32(item)).entry.key()
		if found, _ := delivery.NameOf(key); found == name { // Another name can have the same hash.
			ids = append(ids, strings.Clone(strings.TrimSuffix(key, alternateKeySuffix)))
		}
		return true
	})
	return ids
}
