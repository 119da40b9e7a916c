package cache

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxNamedKeys is how many keys an event names.
const maxNamedKeys = 5

// keyList counts keys, and names the first few of them.
type keyList struct {
	count int
	named []string
}

func (l *keyList) add(cache, key string) {
	l.count++
	if len(l.named) == maxNamedKeys {
		return
	}

	name := strconv.Quote(key)
	if cache != DefaultName {
		name += " in " + cache
	}
	l.named = append(l.named, name)
}

// String returns a phrase such as: the keys "a", "b" in other, and 7 more.
func (l *keyList) String() string {
	named := strings.Join(slices.Sorted(slices.Values(l.named)), ", ")
	switch {
	case l.count == 1:
		return "the key " + named
	case l.count == len(l.named):
		return "the keys " + named
	}
	return fmt.Sprintf("the keys %s, and %d more", named, l.count-len(l.named))
}
