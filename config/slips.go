package config

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/userdir"
)

// variablePattern matches what looks like a variable of a shell or a template, such as ${HOST}.
var variablePattern = regexp.MustCompile(`\$\{[^}]*\}?|\$[A-Za-z_]\w*|\{\{.*`)

// checkUnexpanded rejects a value that relies on shell expansion, such as ${HOST} or a leading ~, which settings do not
// support. Settings that contain a command line are exempt, because the command may expand variables itself.
func checkUnexpanded(k *keySpec, value, path string) *Fault {
	variable := variablePattern.FindString(value)
	if variable != "" && k.Secret { // what looks like a variable may be a part of a password
		return complain("write the value itself, and in a URL $ as %24 and { as %7B",
			"it seems to contain a variable, which is not expanded")
	}
	if variable != "" && k.kind.name != commandKind {
		return complain("write the value itself, or give it with --set or "+k.env(),
			"%s is not expanded", quote(variable))
	}

	if k.kind.name == pathKind && strings.HasPrefix(value+"/", "~/") {
		// A folder that is really called ~ is accepted, because it may have the state of an earlier start.
		if _, err := os.Stat(path); err != nil {
			return complain("write the whole path, such as /home/me/state", "~ is not expanded")
		}
	}
	return nil
}

const quoteMarks = "\"'`“”„‟‘’‚«»"

// nestedKey matches a key, such as "failover.name=", inside the value of another setting. A key ends up there if a user
// separates settings with commas, or ends a line with a backslash, which continues it.
var nestedKey = regexp.MustCompile(`failover\.[a-z.]+\s*[=:]`)

// strayTextHint returns a hint if a value seems to include text by mistake: surrounding quotes, a trailing comment, or
// the next setting. The parser does not strip such text, so "orders" with quotes names a different cluster than orders
// without them.
func strayTextHint(k *keySpec, value string) string {
	switch {
	case k.kind.name == commandKind: // a command may contain quotes, # and =
		return ""
	case strings.Contains(value, " #"), strings.Contains(value, "\t#"):
		return "a # after a value is part of it: put comments on lines of their own"
	case nestedKey.MatchString(value):
		return "another key is part of the value: put each on a line of its own, without a \\ before it"
	case strings.Trim(value, quoteMarks) != value:
		return "quotes are part of a value: leave them out"
	case strings.HasPrefix(value, "="), strings.HasPrefix(value, ">"):
		return "the first = or : ends the key, and what follows is part of the value: write one ="
	}
	return ""
}

// keySpellings has the names and aliases of all keys.
var keySpellings = func() (names []string) {
	for _, k := range allKeys() {
		names = append(append(names, k.Name), k.Aliases...)
	}
	return names
}()

// checkUnknownKey handles an unrecognized key in a properties file. Most such keys are ignored, because the file is
// shared with the user's application. A key that resembles one of ours causes a fault or a warning.
func (l *loader) checkUnknownKey(place, key, value string) {
	folded := normalizeKey(key)
	// Recognize a known key that has extra text before it ("export failover.name=a") or lacks the "failover."
	// prefix ("quorum=2").
	inner := cmp.Or(ownKey.FindString(folded+"="+value), "failover."+folded)
	switch {
	case strings.HasPrefix(folded, "failover.jgroups."): // JGroups is a way in which Java instances can find each other
		l.warnAt(place, key, "it has no effect: jgroups is not supported")
	case resemblesKey(folded):
		l.noSuchKey(place, key, key)
	case l.key(inner) != nil:
		l.warnAt(place, key, "it has no effect; write %s if that is what you mean", inner)
	}
}

var ownKey = regexp.MustCompile(`failover\.[a-z.]+`)

// normalizeKey normalizes a key for fuzzy matching. It strips a leading -D, converts to lower case, and replaces
// underscores and dashes with dots.
func normalizeKey(key string) string {
	key = strings.TrimPrefix(strings.TrimSpace(key), "-D")
	return strings.NewReplacer("_", ".", "-", ".").Replace(strings.ToLower(key))
}

// resemblesKey reports whether a normalized key is probably a typo. That is the case if it is within two
// edits of a known key, or if its first component is within two edits of "failover".
func resemblesKey(folded string) bool {
	family, _, dotted := strings.Cut(folded, ".")
	if dotted && isWithinTwoEdits(family, "failover") {
		return true
	}
	return slices.ContainsFunc(keySpellings, func(known string) bool { return isWithinTwoEdits(folded, known) })
}

func isWithinTwoEdits(a, b string) bool {
	const most = 2
	return max(len(a)-len(b), len(b)-len(a)) <= most && editDistance(a, b) <= most
}

var likeEnvPrefix = regexp.MustCompile(`^interlo[ck]+\.(ha\.)?`)

// keyIntendedByEnv returns the key that an environment variable was probably meant to set, or "".
func keyIntendedByEnv(name string, environ []string) string {
	folded := normalizeKey(name)
	prefix := likeEnvPrefix.FindStringSubmatch(folded)
	if prefix == nil {
		return ""
	}

	key := folded[len(prefix[0]):]
	value := userdir.Lookup(environ, name)
	switch {
	case strings.HasPrefix(value, "tcp://"), strings.HasPrefix(value, "udp://"):
		return "" // Kubernetes sets these for a service called interlok-ha
	case key == "cluster" && userdir.Lookup(environ, envPrefix+"ID") != "":
		return "" // an instance sets INTERLOK_HA_CLUSTER for its command, so this is no misspelt key
	case resemblesKey(key), prefix[1] != "" && slices.Contains(keySpellings, "failover."+key):
		return key
	}
	return ""
}

// Searching for the most similar key is expensive, so it is skipped after maxGuesses faults, and for keys
// longer than maxGuessLen bytes.
const maxGuesses, maxGuessLen = 100, 100

// noSuchKey adds a fault about an unknown key, and suggests the most similar one.
func (l *loader) noSuchKey(place, written, key string) {
	instead := "remove it, or choose one that `" + shell.Plain(shell.Interlok("config show")) + "` lists"
	if len(l.faults) < maxGuesses && len(key) <= maxGuessLen {
		guess := nearestKey(normalizeKey(key))
		if place == environment {
			guess = envName(guess)
		}
		instead = "write " + guess + " if that is what you mean"
	}
	l.fault(place, written, complain(instead, "no such key"))
}

// nearestKey returns the known key with the smallest edit distance to name. It also matches a name that is cut
// short or lacks the "failover." prefix.
func nearestKey(name string) string {
	edits := func(known string) int { // twice the distance, and one more if name is similar only to the start of known
		start := known[:min(len(name), len(known))]
		return min(2*editDistance(name, known), 2*editDistance(name, start)+1, 2*editDistance("failover."+name, known))
	}
	return slices.MinFunc(keySpellings, func(a, b string) int { return cmp.Compare(edits(a), edits(b)) })
}

// editDistance returns the number of characters to insert, delete or replace to turn a into b.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1) // row[j] is the distance between the processed part of a and the first j bytes of b
	for j := range row {
		row[j] = j
	}

	for i := range len(a) {
		last := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replaced := last
			if a[i] != b[j] {
				replaced++
			}
			last = row[j+1]
			row[j+1] = min(replaced, last+1, row[j]+1)
		}
	}
	return row[len(b)]
}
