package workload

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// SplitCommand splits the text of a property such as failover.health.command into a program and its
// arguments. Words are separated by spaces, tabs and line ends. The quotes '…' and "…" keep their
// content together and may stand inside a word. There are no escapes, no variables and no shell; a
// backslash is an ordinary character. For an empty text SplitCommand returns no words and no error.
func SplitCommand(text string) ([]string, error) {
	if strings.ContainsRune(text, 0) {
		return nil, errors.New("the command contains a NUL byte")
	}
	word := regexp.MustCompile(`([^ \t\r\n'"]|'[^']*'|"[^"]*")+`)
	quoted := regexp.MustCompile(`'[^']*'|"[^"]*"`)
	if open := strings.TrimLeft(word.ReplaceAllString(text, ""), " \t\r\n"); open != "" {
		return nil, fmt.Errorf("the command has an opening quote %s that is not closed", open[:1])
	}
	words := word.FindAllString(text, -1)
	for i, w := range words {
		words[i] = quoted.ReplaceAllStringFunc(w, func(q string) string { return q[1 : len(q)-1] })
	}
	return words, nil
}
