package config

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// scope says on which instances a setting should have the same value.
type scope int

const (
	// ofCandidates is for a setting that changes what a master does. It is the zero value, so that a new setting is
	// compared between the candidates unless its key names another scope.
	ofCandidates scope = iota
	// ofCopies is for a setting that each instance with a copy of the cache uses.
	ofCopies
	// ofAll is for a setting that a witness uses too.
	ofAll
	// ofMachine is for a setting that is not compared, such as a name, a path or an address.
	ofMachine
)

// Compared is called by the instance, and programs do not need it. It returns the settings that this instance uses and
// that are normally the same on its peers, each in a canonical spelling. An unset setting has an empty value. Commands
// and URLs are returned in secret, because they can contain passwords. Unlike with [Settings.Shared], a difference may
// be intended.
func (s *Settings) Compared() (plain, secret map[string]string) {
	plain = map[string]string{}
	secret = map[string]string{}

	keys := keysOf(s)
	special := s.specialTexts()
	for _, k := range keys {
		if !s.isInScope(k.scope) || !s.uses(k, keys) {
			continue
		}

		text, isSpecial := special[k.Name]
		switch {
		case k.Secret || k.kind.name == commandKind:
			secret[k.Name] = k.kind.text()
		case isSpecial:
			plain[k.Name] = text
		default:
			plain[k.Name] = k.kind.text()
		}
	}
	return plain, secret
}

// isInScope reports whether this instance is one of those that should agree on settings of the given scope.
func (s *Settings) isInScope(sc scope) bool {
	switch sc {
	case ofCandidates:
		return s.Election.Candidate
	case ofCopies:
		return s.Cache.Copy
	}
	return sc == ofAll
}

// uses reports whether the key k has an effect with this protocol, and with the values of the other keys.
func (s *Settings) uses(k keySpec, keys []keySpec) bool {
	if k.Design != "" && k.Design != s.Design {
		return false
	}

	name, want, needsValue := strings.Cut(k.needs, "=")
	i := slices.IndexFunc(keys, func(other keySpec) bool { return other.Name == name })
	if i < 0 {
		return true
	}

	have := keys[i].kind.text()
	if needsValue {
		return have == want
	}
	return have != keys[i].Default
}

// specialTexts returns the values to compare for the settings that do not simply correspond to one field. A default
// that follows another setting is empty, so that one difference is not reported twice.
func (s *Settings) specialTexts() map[string]string {
	const jobTimeout, promoteWait = "failover.workload.job.timeout", "failover.cache.promote.wait"
	texts := s.Shared()

	texts[jobTimeout] = s.JobLimit().String()
	if s.JobLimit() == s.Workload.StopTimeout {
		texts[jobTimeout] = ""
	}

	if s.Cache.PromoteWaitForever {
		texts[promoteWait] = "block"
	} else if s.Cache.PromoteWaitUnset {
		texts[promoteWait] = ""
	}

	if s.Cache.MaxBytes == 0 {
		texts[cacheBytes] = ""
	}
	if s.Cache.ConfigFile != "" { // the path belongs to the machine, but the caches in the file do not
		texts[cacheConfig] = s.Cache.describeCaches()
	}
	return texts
}

// describeCaches returns a checksum of the caches' settings, which does not depend on their order.
func (c *Cache) describeCaches() string {
	var lines []string
	for _, spec := range c.Caches {
		lines = append(lines, fmt.Sprintln(spec.Name, spec.MaxEntries, spec.Eternal, spec.TimeToIdle, spec.TimeToLive,
			spec.Synchronous, spec.LocalPuts, spec.LocalUpdates, spec.LocalRemovals))
	}

	slices.Sort(lines)
	return fmt.Sprintf("caches with the checksum %.4x", sha256.Sum256([]byte(strings.Join(lines, ""))))
}

// textOf formats the value of a field. Instances of different releases compare these texts, so they must not change.
func textOf(value any) string {
	words, isList := value.([]string)
	switch {
	case !isList:
		return fmt.Sprint(value)
	case len(words) == 0:
		return ""
	}
	return fmt.Sprintf("%q", words)
}
