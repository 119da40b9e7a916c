package findings

import (
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
)

// Packaged is the installation that the examples assume.
var Packaged = finding.Installation{
	File:        "/etc/interlok-ha/bootstrap.properties",
	CacheBytes:  64 << 20,
	MaxInFlight: 100,
}

var (
	// settingWithValue matches a setting, its value and its file.
	settingWithValue = regexp.MustCompile(`failover\.[a-z.]+ = \S+ in /`)
	// identifier matches a setting, a field or a path, whose words the reader only has to copy.
	identifier = regexp.MustCompile(`\w+([./]\w+)+`)

	// unnamedMachine and unnamedValue match what stands in for a name or a number that the instance knows.
	unnamedMachine = anyOf("this instance", "this machine", "this master", "this process", "here")
	unnamedValue   = anyOf("raise", "lower", "that setting", "that port", "this port")

	// visibleCondition matches the conditions that the instance has to decide for the reader.
	visibleCondition = anyOf("if it can still run", "if it is set", "if necessary", "if possible", "on a witness",
		"if memory is the limit", "one that is drained", "if the previous master was")

	// unnamedSubject matches a summary that cannot be understood without the screen around it.
	unnamedSubject = regexp.MustCompile(`^This (message|run)\b`)

	// wordOfTheCode matches what only the service's developer understands. It may be in a remedy for that person.
	wordOfTheCode = regexp.MustCompile(`\b(handler|goroutine|Deliver)\b`)

	// programmersWord matches the words that an administrator need not know.
	programmersWord = anyOf("commits?", "committed", "defines?", "effects", "epoch", "evicted", "function",
		"goroutine", "handler", "idempotency", "pings?", "position", "puts?", "source", "term", "mastership",
		"candidates?", "in flight")
)

func anyOf(phrases ...string) *regexp.Regexp {
	return regexp.MustCompile(`(?i)\b(` + strings.Join(phrases, "|") + `)\b`)
}

// brokenRules returns a sentence for each rule of wording that a finding breaks.
func brokenRules(f admin.Finding, isAboutMachines bool) (broken []string) {
	remedies := f.Remedies.Items()
	isConcrete := func(r admin.Remedy) bool { return r.Command != "" || settingWithValue.MatchString(r.Text) }
	if !slices.ContainsFunc(remedies, isConcrete) {
		broken = append(broken, "has no next step, want a command, or a file and a setting with its value")
	}

	texts := []string{f.Summary, f.Detail}
	for _, r := range remedies {
		texts = append(texts, r.Text, r.Risk)
	}
	prose := identifier.ReplaceAllString(strings.Join(texts, " "), "")

	if found := wordOfTheCode.FindString(f.Summary + " " + f.Detail); found != "" {
		broken = append(broken, `explains the fault with "`+found+`", want what the service has done`)
	}

	forbid := func(phrases *regexp.Regexp, want string) {
		if found := phrases.FindString(prose); found != "" {
			broken = append(broken, `says "`+found+`", want `+want)
		}
	}
	forbid(unnamedMachine, "the machine's name")
	forbid(unnamedSubject, "its id")
	forbid(unnamedValue, "the value")
	forbid(visibleCondition, "only the remedy that applies")
	if isAboutMachines {
		forbid(programmersWord, "an administrator's word")
	}
	return broken
}
