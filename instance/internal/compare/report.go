// Package compare finds the settings and keys in which the instances of a cluster differ. Each instance adds a [Report]
// to the answer that its peers request. [Peers] collects the reports, and [Differences] compares them.
package compare

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
)

// Report is what an instance says about itself. It contains no secret. See PROTOCOL.md §6.12.
type Report struct {
	// Settings has the values of [config.Settings.Compared]. That of a command or URL is only isSet or empty.
	Settings map[string]string `json:"settings"`
	// Keys has the fingerprints of the accepted keys, beginning with the one that signs.
	Keys []string `json:"keys"`
	// Sums has the checksums of the commands and URLs, by fingerprint and setting. They are there for each key, so that
	// they can be compared while the key is changed.
	Sums map[string]map[string]string `json:"sums,omitempty"`
	// Files says whether the instance runs with what its files contain.
	Files Files `json:"files,omitempty"`
	// Jobs says when each job of a timer last began a whole run on that machine. It is not compared.
	Jobs map[string]time.Time `json:"jobs,omitempty"`
}

// Files is the state of an instance's files of settings and keys.
type Files string

// These are the states of the files.
const (
	Loaded  Files = ""
	Edited  Files = "edited"
	Invalid Files = "invalid"
)

const (
	// isSet stands for the value of a command or URL.
	isSet = "set"
	// noKey is the fingerprint for unsigned packets.
	noKey = "none"
)

// NewReport returns the report of an instance that accepts the given keys.
func NewReport(s *config.Settings, keys []config.Secret) Report {
	plain, secret := s.Compared()
	r := Report{Settings: plain, Sums: map[string]map[string]string{}}
	for name, value := range secret {
		if r.Settings[name] = ""; value != "" {
			r.Settings[name] = isSet
		}
	}
	if len(keys) == 0 {
		keys = []config.Secret{{}}
	}
	for _, key := range keys {
		if key == (config.Secret{}) { // anybody could test guesses against a checksum with this key
			r.Keys = append(r.Keys, noKey)
			continue
		}
		fingerprint, sums := checksum(key, "", "")[:8], map[string]string{}
		for name, value := range secret {
			sums[name] = checksum(key, name, value)
		}
		r.Keys, r.Sums[fingerprint] = append(r.Keys, fingerprint), sums
	}
	return r
}

func checksum(key config.Secret, name, value string) string {
	derived := hmac.New(sha256.New, key[:])
	derived.Write([]byte("interlok-ha settings"))
	mac := hmac.New(sha256.New, derived.Sum(nil))
	mac.Write([]byte(name + "=" + value))
	return hex.EncodeToString(mac.Sum(nil)[:8])
}
