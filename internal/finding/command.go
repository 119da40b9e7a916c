package finding

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/escape"
)

// Master is the place of a command that has to run on whichever instance is master.
const Master = "the master"

// constant is a text of the program. Another package cannot pass a variable for it, and so cannot forget to quote one.
type constant string

// Run adds a command to the last remedy, and says on which machine to run it. The arguments follow the command, each
// quoted for the shell. The command is omitted if an argument has a zero byte, at which a shell would cut it off.
func (d *Draft) Run(on string, command constant, args ...string) *Draft {
	hasZero := func(arg string) bool { return strings.Contains(arg, "\x00") }
	if slices.ContainsFunc(args, hasZero) {
		return d
	}

	return d.editRemedy(func(r *admin.Remedy) {
		r.On = on
		r.Command = string(command)
		for _, arg := range args {
			r.Command += " " + Quote(arg)
		}
	})
}

// RunFor adds a command about one message, which has to run on the master. The workflow may be empty.
func (d *Draft) RunFor(command constant, key, workflow string) *Draft {
	var flags []string
	if workflow != "" {
		flags = []string{"--workflow", workflow}
	}
	return d.Run(Master, command, append(flags, Operands(key)...)...)
}

// Operands returns the last arguments of a command, after -- if one of them would be taken for a flag.
func Operands(args ...string) []string {
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		return append([]string{"--"}, args...)
	}
	return args
}

// Path makes a path absolute, because a command is not pasted in the working directory of the instance.
func Path(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path
}

// plainWord matches the words that need no quotes.
var plainWord = regexp.MustCompile(`^[\w@:./,+-]+$`)

// Quote returns a word of the shell for a text. The word is on one line, and can be copied from a terminal.
func Quote(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	if escape.Text(text, "") == text {
		return escape.ShellWord(text)
	}

	// A quote is written in octal too, so that even a shell without the notation $'...' reads only one word.
	word := []byte("$'")
	for _, c := range []byte(text) {
		if plainWord.Match([]byte{c}) {
			word = append(word, c)
		} else {
			word = fmt.Appendf(word, `\%03o`, c)
		}
	}
	return string(word) + "'"
}

// connecting matches the beginning of each advised command that connects to an instance, and the flag of [InCluster].
var connecting = regexp.MustCompile(`^(interlok-ha (?:(?:cache|fence|maintenance|members|messages) [a-z-]+|` +
	`acknowledge|drain|forget|history|promote|resume|status|switchover))(?: --cluster \S+)?`)

// Aim sets the flags that choose an instance in the commands of these findings. flagsFor returns them for the place of
// a command, each after a space. They replace the flag of [InCluster].
func Aim(all []admin.Finding, flagsFor func(on string) string) {
	for i := range all {
		remedies := all[i].Remedies.Items()
		for j, r := range remedies {
			if match := connecting.FindStringSubmatch(r.Command); match != nil {
				remedies[j].Command = match[1] + flagsFor(r.On) + r.Command[len(match[0]):]
			}
		}
		all[i].Remedies = admin.ListOf(remedies)
	}
}

// InCluster names the cluster in the commands of these findings, because a machine may run several. It does nothing if
// the name is empty.
func InCluster(all []admin.Finding, cluster string) {
	if plainWord.MatchString(cluster) {
		Aim(all, func(string) string { return " --cluster " + cluster })
	}
}
