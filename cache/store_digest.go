package cache

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"time"
)

// digest summarizes the contents of a copy. At the same log position, equal copies have equal digests.
type digest struct {
	Pos   Pos
	Count uint64
	Hash  uint64
}

// gossipDigest is a digest as gossip carries it. The fields by offset and size:
//
//	 0  1  version, 1
//	 1 16  instance
//	17  8  epoch of the last record
//	25  8  number of the last record
//	33  8  entries
//	41  8  hash of the entries
//
// Numbers are big endian. Readers skip bytes after the digest, because a later version may add some.
type gossipDigest struct {
	Version  uint8
	Instance InstanceID
	Digest   digest
}

const digestVersion = 1

// append appends the digest of the instance id to b, in the format of gossipDigest.
func (d digest) append(b []byte, id InstanceID) []byte {
	b, _ = binary.Append(b, binary.BigEndian, gossipDigest{digestVersion, id, d}) // cannot fail for a fixed size
	return b
}

// parseDigest decodes a gossipDigest.
func parseDigest(b []byte) (id InstanceID, d digest, err error) {
	var all gossipDigest
	if _, err := binary.Decode(b, binary.BigEndian, &all); err != nil || all.Version != digestVersion {
		return id, d, errMalformed
	}
	return all.Instance, all.Digest, nil
}

// digest returns two hashes of this copy, for comparison with other copies. d.Hash covers only the entries' record
// numbers, while contents also covers their data. Gossip carries only d, and a ping carries both.
func (r *replica) digest() (d digest, contents uint64) {
	d.Pos = r.pos()
	for i, t := range r.tablesByIndex {
		if t != nil && !t.partlyReplicated {
			d.Count += t.replicatedEntries
			// Without the rotation, two equal tables would cancel each other out.
			d.Hash ^= bits.RotateLeft64(t.recordNumberDigest, i)
			contents ^= bits.RotateLeft64(t.contentDigest, i)
		}
	}
	return d, contents
}

// Copies can only be compared at the same log position, but under load each copy is at a different one. So
// each copy saves its digests every saveDigestEvery records, and the comparison uses a position that they share
// (PROTOCOL.md §10.9).
const (
	saveDigestEvery = 4096
	maxSavedDigests = 16

	compareTries         = 100                   // how often to check whether the copies are at the same record
	compareInterval      = 20 * time.Millisecond // the pause between two of those checks
	maxListedDifferences = 1000                  // the most entries that a comparison lists as different
)

// saveDigests saves each table's digest every saveDigestEvery records, so that copies can be compared later. n must
// be the number of the last applied record.
func (r *replica) saveDigests(n uint64) {
	if n%saveDigestEvery == 0 {
		for _, t := range r.tablesByIndex {
			newest := t.savedDigests[max(0, len(t.savedDigests)-maxSavedDigests+1):]
			t.savedDigests = append(newest, t.digestAt(Pos{Epoch: r.lastTerm().Epoch, N: n}))
		}
	}
}

func (t *table) digestAt(at Pos) digest {
	return digest{Pos: at, Count: t.replicatedEntries, Hash: t.contentDigest}
}

// digestsOf returns the saved digests of table t, followed by its current digest.
func (r *replica) digestsOf(t *table) []digest {
	return append(slices.Clone(t.savedDigests), t.digestAt(r.pos()))
}
