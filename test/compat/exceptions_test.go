//go:build linux

package compat

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// exceptions are the facts that went on purpose.
func exceptions(t *testing.T) []string {
	t.Helper()
	b, err := os.ReadFile("testdata/exceptions.txt")
	if err != nil {
		t.Fatal(err)
	}
	list, fault := parseExceptions(string(b))
	if fault != "" {
		t.Fatal(fault)
	}
	return list
}

// parseExceptions reads blocks: a reason, its lines beginning with #, and below
// it the facts that it is for.
func parseExceptions(text string) (list []string, fault string) {
	reason := false
	for line := range strings.Lines(text) {
		switch line = strings.TrimSpace(line); {
		case line == "":
			reason = false
		case strings.HasPrefix(line, "#"):
			reason = true
		case !reason:
			return list, "an exception without a reason: " + line
		default:
			list = append(list, line)
		}
	}
	return list, ""
}

// gone are the facts that were and are not.
func gone(was, is, except []string) (list []string) {
	for _, fact := range was {
		if !slices.Contains(is, fact) && !slices.Contains(except, fact) && !slices.Contains(list, fact) {
			list = append(list, fact)
		}
	}
	return list
}

func TestGone(t *testing.T) {
	except, fault := parseExceptions("# renamed\nflag x --a\n\n# never worked\nverb y\n")
	if fault != "" {
		t.Fatal(fault)
	}
	got := gone([]string{"verb x", "flag x --a", "verb y", "verb z", "verb z"}, []string{"verb x", "verb new"}, except)
	if want := []string{"verb z"}; !slices.Equal(got, want) {
		t.Errorf("gone are %q, want %q", got, want)
	}
	if _, fault := parseExceptions("# renamed\nflag x --a\n\nverb y\n"); fault == "" {
		t.Error("an exception needs no reason")
	}
}
