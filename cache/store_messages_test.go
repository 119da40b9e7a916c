package cache

import (
	"fmt"
	"strings"
	"testing"
)

func TestAlternateKeysOfLongIDsAreValidAndDistinct(t *testing.T) {
	long := strings.Repeat("k", MaxKey-1)
	a, b := alternateKey(long+"a"), alternateKey(long+"b")

	if len(a) > MaxKey || a == b {
		t.Errorf("the key has %d bytes, and equal = %v, want at most %d and distinct keys", len(a), a == b, MaxKey)
	}
}

func TestValueIsAMessageOnlyUnderItsOwnIDInTheDefaultCache(t *testing.T) {
	for _, tt := range []struct {
		cache, key, value string
		want              bool
	}{
		{DefaultName, "id", "message id", true},
		{DefaultName, alternateKey("id"), "message id", true},
		{DefaultName, "another key", "message id", false},
		{DefaultName, alternateKeySuffix, "an entry", false},
		{"other", "id", "message id", false},
	} {
		t.Run(tt.cache+","+tt.key+","+tt.value, func(t *testing.T) {
			c := newStoreCopy(t, asMaps(evictWhenFull))

			inTable := c.tableNamed(tt.cache).isMessage(tt.key, []byte(tt.value))
			identity := idReader(c.format.ID).identify(tt.cache, tt.key, []byte(tt.value))
			if inTable != tt.want || identity.isMessage != tt.want {
				t.Errorf("%q under %q in %s: message = %v for the table and %v for the identity, want %v",
					tt.value, tt.key, tt.cache, inTable, identity.isMessage, tt.want)
			}
		})
	}
}

// A message goes to an alternate key if a finished map entry has its id. It may replace an entry in flight, and an id
// that already is an alternate key gets no second suffix.
func TestMessageAvoidsOnlyAFinishedMapEntryAndOnlyOnce(t *testing.T) {
	for id, want := range map[string]string{
		"finished":               alternateKey("finished"),
		"begun":                  "begun",
		alternateKey("suffixed"): alternateKey("suffixed"),
	} {
		t.Run(fmt.Sprintf("%q", id), func(t *testing.T) {
			c := newStoreCopy(t, asMaps(evictWhenFull))
			c.finish("finished", "an entry")
			c.begin("begun", "an entry")
			c.finish(alternateKey("suffixed"), "an entry")

			if got := c.defaultTable().messageKey(id); got != want {
				t.Errorf("key of the message %q = %q, want %q", id, got, want)
			}
		})
	}
}

func TestInternalCacheIsNoMap(t *testing.T) {
	c := newStoreCopy(t, asMaps(evictWhenFull), func(cfg *Config) { cfg.Maps.Internal = "other" })
	if c.tableNamed("other").isMap() || !c.defaultTable().isMap() {
		t.Error("want only the default cache to be a map")
	}
}
