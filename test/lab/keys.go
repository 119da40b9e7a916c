//go:build linux

package lab

import (
	"encoding/base64"
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Key decodes a key from base64, the format of the setting failover.key.
func (c *Cluster) Key(text string) heartbeat.Key {
	c.t.Helper()
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(b) != len(heartbeat.Key{}) {
		c.t.Fatalf("key %q: %v", text, err)
	}
	return heartbeat.Key(b)
}

// TellApart renames the cluster until the given keys have different ids. The id of a key is one byte that depends on
// the cluster's name, and a wrong key with the right id counts as a forgery. Call it before anything is started.
func (c *Cluster) TellApart(keys ...heartbeat.Key) {
	c.t.Helper()
	for ; ; c.Name += "x" {
		codec, err := heartbeat.NewCodec(c.Name, 0, keys...)
		if err != nil {
			c.t.Fatal(err)
		}
		if ids := slices.Sorted(slices.Values(codec.KeyIDs())); len(slices.Compact(ids)) == len(keys) {
			return
		}
	}
}
