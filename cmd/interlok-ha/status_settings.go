package main

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// printComparison prints whether all members run with the same settings and keys, unless the instance is alone.
func printComparison(out *screen.Page, c *admin.Agreement) {
	if c == nil || len(c.Compared)+len(c.Unknown) < 2 {
		return
	}

	if c.Same {
		keys := "commands and URLs are not compared without a key"
		if len(c.Keys) > 0 {
			keys = screen.Count(len(c.Keys), "key", "keys") + ", signed with " + c.Keys[0]
		}
		out.WrappedField("settings", "the same on "+strings.Join(c.Compared, ", ")+"; "+keys)
		return
	}

	var parts []string
	add := func(text string, names []string) {
		if len(names) > 0 {
			parts = append(parts, text+" "+strings.Join(names, ", "))
		}
	}

	add("a file has an error on", c.Invalid)
	add("edited but not loaded on", c.Edited)
	add("different in", c.Differing)
	add("not known of", c.Unknown)
	out.WrappedField("settings", out.Yellow(strings.Join(parts, "; ")))
}
