package secure

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// Keys contains the keys derived from the shared keys. Streams, gossip and beacons each get their own, and the
// keys differ between clusters.
//
// An all-zero key among them allows incoming plaintext. If it comes first, outgoing traffic is plaintext
// too. This lets operators turn on encryption one instance at a time.
type Keys struct {
	SendsPlain     bool     // this instance sends plaintext
	AcceptsPlain   bool     // this instance accepts plaintext
	Gossip, Beacon [][]byte // the first key is used for sending

	stream []streamKey
}

const (
	keySize   = sha256.Size
	keyIDSize = 4
)

// DeriveKeys derives the keys of one cluster.
func DeriveKeys(cluster string, keys [][32]byte) *Keys {
	s := &Keys{
		SendsPlain:   len(keys) == 0 || keys[0] == [32]byte{},
		AcceptsPlain: len(keys) == 0 || slices.Contains(keys, [32]byte{}),
	}
	for _, k := range keys {
		if k == ([32]byte{}) {
			continue
		}

		derive := func(purpose string) streamKey {
			// This fails only for a much longer key.
			b, _ := hkdf.Key(sha256.New, k[:], []byte(cluster), "interlok-ha/1 "+purpose, len(streamKey{}))
			return streamKey(b)
		}

		gossip := derive("gossip-aead")
		beacon := derive("beacon-mac")
		s.stream = append(s.stream, derive("stream"))
		s.Gossip = append(s.Gossip, gossip[:keySize])
		s.Beacon = append(s.Beacon, beacon[:keySize])
	}
	return s
}

// streamKey authenticates streams. Its first keySize bytes are the secret key, and the rest is a public id.
type streamKey [keySize + keyIDSize]byte

func (k streamKey) id() []byte { return k[keySize:] }

// String returns the id of the key, and not the key.
func (k streamKey) String() string { return "key " + hex.EncodeToString(k.id()) }

// prove returns the HMAC with which the client or the server (see role) shows that it has the key k.
func (k streamKey) prove(role string, binding []byte) []byte {
	return Sum(k[:keySize], []byte(role), binding)
}

// Sum returns the HMAC-SHA-256 of the parts.
func Sum(key []byte, parts ...[]byte) []byte {
	h := hmac.New(sha256.New, key)
	for _, p := range parts {
		h.Write(p)
	}
	return h.Sum(nil)
}
