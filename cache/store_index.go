package cache

import (
	"cmp"
	"hash/maphash"
	"strings"
)

// index is a hash table from keys to entries, with linear probing. It is faster than a Go map because it
// compares hashes before keys, and points directly to the entries.
//
// The table has 256 shards that grow independently, so a put never waits for a full rehash.
type index struct {
	shards [shardCount]shard
}

// The highest 8 bits of a key's hash say in which shard of the index the key is.
const (
	shardCount = 256
	shardShift = 56
)

// shard is one of the independent hash tables of an index.
type shard struct {
	buckets     []bucket // the length is a power of two; at most three quarters are in use
	usedBuckets int
}

// bucket is one position in a shard.
type bucket struct {
	hash  uint64
	entry *entry // nil if the bucket is free
}

// hashSeed is random in each process, so that nobody can choose keys with equal hashes.
var hashSeed = maphash.MakeSeed()

func hashOf(key string) uint64 { return maphash.String(hashSeed, key) }

// locate returns the shard of the index for a hash, and the position in it where probing starts.
func (x *index) locate(hash uint64) (p *shard, at int) {
	p = &x.shards[hash>>shardShift]
	return p, int(hash) & (len(p.buckets) - 1)
}

func (x *index) get(key string) *entry { return x.find(hashOf(key), key) }

// find returns the entry with a key, or nil if there is none. The caller also passes the hash of the key.
func (x *index) find(hash uint64, key string) *entry {
	p, at := x.locate(hash)
	if p.usedBuckets == 0 {
		return nil
	}

	for {
		s := &p.buckets[at]
		if s.entry == nil {
			return nil
		}
		if s.hash == hash && s.entry.key() == key {
			return s.entry
		}
		at = (at + 1) & (len(p.buckets) - 1)
	}
}

// prefetch loads the index position for a hash into the CPU cache, and returns the entry there. After a hash
// collision, that can be the entry of another key.
func (x *index) prefetch(hash uint64) *entry {
	p, at := x.locate(hash)
	if p.usedBuckets == 0 {
		return nil
	}
	return p.buckets[at].entry
}

// add adds an entry whose key is not in the index.
func (x *index) add(e *entry) {
	hash := hashOf(e.key())
	p, _ := x.locate(hash)
	if 4*(p.usedBuckets+1) > 3*len(p.buckets) {
		old := p.buckets
		p.buckets = make([]bucket, max(8, 2*len(old)))
		for _, s := range old {
			if s.entry != nil {
				p.put(s)
			}
		}
	}

	p.put(bucket{hash, e})
	p.usedBuckets++
}

// put stores s in the first free bucket at or after the position of its hash.
func (p *shard) put(s bucket) {
	mask := len(p.buckets) - 1
	at := int(s.hash) & mask
	for p.buckets[at].entry != nil {
		at = (at + 1) & mask
	}
	p.buckets[at] = s
}

// bucketOf returns where in the index an entry is. The entry must be in the index.
func (x *index) bucketOf(e *entry) (p *shard, at int) {
	p, at = x.locate(hashOf(e.key()))
	for p.buckets[at].entry != e {
		at = (at + 1) & (len(p.buckets) - 1)
	}
	return p, at
}

// replace makes the index point to e instead of old, which has the same key.
func (x *index) replace(old, e *entry) {
	p, at := x.bucketOf(old)
	p.buckets[at].entry = e
}

// remove removes an entry, which must be in the index.
func (x *index) remove(e *entry) {
	p, at := x.bucketOf(e)
	mask := len(p.buckets) - 1
	p.usedBuckets--

	// Backward-shift deletion: move later entries into the gap, but never to before their home position,
	// where a lookup starts probing.
	for next := (at + 1) & mask; p.buckets[next].entry != nil; next = (next + 1) & mask {
		home := int(p.buckets[next].hash) & mask
		if (next-home)&mask >= (next-at)&mask {
			p.buckets[at] = p.buckets[next]
			at = next
		}
	}
	p.buckets[at] = bucket{}
}

// compare defines the order of Walk: by hash, then by key.
func (p bucket) compare(o bucket) int {
	if p.hash != o.hash { // nearly always true, and quicker than reading the keys
		return cmp.Compare(p.hash, o.hash)
	}
	return strings.Compare(p.entry.key(), o.entry.key())
}
