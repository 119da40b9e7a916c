// Package compare finds the settings and keys in which the instances of a cluster differ. Each instance adds a report
// to the answer that its peers request. [Peers] collects the reports, and [Differences] compares them.
package compare

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
)

const (
	// isSet is reported in place of the value of a command or URL, which may be secret.
	isSet = "set"
	// noKey is the fingerprint for unsigned packets.
	noKey = "none"
)

// NewReport returns what an instance with these settings and keys reports to its peers. Secret values appear only as
// checksums, one for each key.
func NewReport(s *config.Settings, keys []config.Secret) peerinfo.Report {
	plain, secret := s.Compared()
	r := peerinfo.Report{Settings: plain, Sums: map[string]map[string]string{}}
	for name, value := range secret {
		r.Settings[name] = ""
		if value != "" {
			r.Settings[name] = isSet
		}
	}

	// An all-zero key stands for unsigned packets.
	if len(keys) == 0 {
		keys = []config.Secret{{}}
	}

	for _, key := range keys {
		if key == (config.Secret{}) { // anybody could test guesses against a checksum with this key
			r.Keys = append(r.Keys, noKey)
			continue
		}

		fingerprint := checksum(key, "", "")[:8]
		sums := map[string]string{}
		for name, value := range secret {
			sums[name] = checksum(key, name, value)
		}
		r.Keys = append(r.Keys, fingerprint)
		r.Sums[fingerprint] = sums
	}
	return r
}

// checksum returns a short HMAC of a setting. Only an instance with the key can compare it, or test guesses against it.
func checksum(key config.Secret, name, value string) string {
	derived := hmac.New(sha256.New, key[:])
	derived.Write([]byte("interlok-ha settings"))
	mac := hmac.New(sha256.New, derived.Sum(nil))
	mac.Write([]byte(name + "=" + value))
	return hex.EncodeToString(mac.Sum(nil)[:8])
}
