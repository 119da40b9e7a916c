package setup

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/config"
)

// sections has the groups of settings in the file that init or join writes, in their order, each with its comment. Any
// other setting follows them, with the first sentence of its help text.
var sections = []struct {
	comment string
	keys    []string
}{
	{"The name of the cluster, and the key that signs heartbeats and encrypts the cache.",
		[]string{keyCluster, keyFile}},
	{"The id names the state directory. Never change it.", []string{keyID}},
	{"This machine joined a running cluster, so it never founds one.", []string{keyFounded}},
	{"The first machines to contact, and the votes that a master needs. A split network has one master at most.",
		[]string{keyPeers, keyQuorum, keyWitness}},
	{"The ports that a firewall has to admit: UDP for heartbeats, TCP and UDP for the cache.",
		[]string{keyPort, keyBind}},
	{"A silent master is replaced after delay x retries. Raise the delay if machines or network pause that long.",
		[]string{keyDelay, keyRetries}},
	{"What the master has and runs.", []string{keyAddress, keyUnit}},
	{"With false this machine is a witness: it votes, and never runs the service.", []string{keyCandidate}},
}

var propertyEscaper = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`, "\t", `\t`, "\f", `\f`)

// writtenBy is the beginning of a file of settings that init or join has written.
const writtenBy = "# Written by interlok-ha init or join."

// settingsHeader is the same for all clusters, because a second run of init or join compares the text of the file.
const settingsHeader = writtenBy + " After a change, restart one instance at a time.\n" +
	"# `interlok-ha config show FILE` explains all settings, and `interlok-ha doctor` checks them.\n"

// settingsText returns the text of bootstrap.properties.
func settingsText(settings map[string]string) string {
	var b strings.Builder
	b.WriteString(settingsHeader)

	left := maps.Clone(settings)
	write := func(comment string, keys ...string) {
		comment = "\n# " + comment + "\n"
		for _, key := range keys {
			if value, ok := left[key]; ok {
				fmt.Fprintf(&b, "%s%s = %s\n", comment, key, propertyEscaper.Replace(value))
				comment = ""
				delete(left, key)
			}
		}
	}

	for _, s := range sections {
		write(s.comment, s.keys...)
	}
	for _, k := range config.Keys() {
		first, _, _ := strings.Cut(k.Help, ". ")
		write(strings.TrimSuffix(first, ".")+".", append(slices.Clone(k.Aliases), k.Name)...)
	}
	return b.String()
}

// plainWord matches the words that need no quotes in the line of [argsLine].
var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// argsLine returns the line of /etc/default/interlok-ha for a command. systemd unquotes it twice: when it reads the
// file, and when it splits $ARGS into words, where a backslash counts within single quotes too.
func argsLine(command []string) string {
	escapes := strings.NewReplacer(`\`, `\\`, `'`, `\'`)
	quoted := slices.Clone(command)
	for i, word := range command {
		if !plainWord.MatchString(word) {
			quoted[i] = "'" + escapes.Replace(word) + "'"
		}
	}

	words := strings.Join(quoted, " ")
	return `ARGS="-- ` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", `$`, `\$`).Replace(words) + `"`
}

var (
	argsValue = regexp.MustCompile(`^\s*ARGS="-- ((?:[^"\\]|\\.)*)"\s*$`)
	argsWord  = regexp.MustCompile(`'((?:[^'\\]|\\[\\'])*)'( +|$)|([^ '"\\]+)( +|$)`)
	escaped   = regexp.MustCompile("\\\\([\\\\\"`$])")
)

// parseArgsLine is the reverse of [argsLine]. It reports false for a line with other arguments or other quotes.
func parseArgsLine(line string) (command []string, ok bool) {
	value := argsValue.FindStringSubmatch(line)
	if value == nil {
		return nil, false
	}

	words := escaped.ReplaceAllString(value[1], "$1")
	for _, word := range argsWord.FindAllStringSubmatch(words, -1) {
		command = append(command, strings.NewReplacer(`\\`, `\`, `\'`, `'`).Replace(word[1]+word[3]))
	}
	return command, strings.TrimSpace(argsWord.ReplaceAllString(words, "")) == ""
}
