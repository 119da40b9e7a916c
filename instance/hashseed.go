package instance

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/config"
)

// withHashSeed adds PYTHONHASHSEED to an environment that lacks it, so that a Python set of strings has the same order
// on all machines. Otherwise a resumed workflow that loops over a set would give the idempotency key of one item to
// another.
//
// A known seed would allow clients to flood a dict with collisions. So the seed is derived from the cluster key, and a
// cluster without a key gets no seed.
func withHashSeed(environ []string, keys []config.Secret) []string {
	const prefix = "PYTHONHASHSEED="
	isSet := slices.ContainsFunc(environ, func(v string) bool { return strings.HasPrefix(v, prefix) })
	if isSet || len(keys) == 0 || keys[0] == (config.Secret{}) {
		return environ
	}

	mac := hmac.New(sha256.New, keys[0][:])
	mac.Write([]byte("interlok-ha python hash seed"))
	return append(slices.Clone(environ), fmt.Sprint(prefix, binary.BigEndian.Uint32(mac.Sum(nil))))
}
