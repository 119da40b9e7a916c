package inspect

import (
	"context"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// The shell waits for the suggestions, so they are limited.
const (
	maxSuggestions    = 1000
	suggestionTimeout = 2 * time.Second
)

// completeIDs suggests the ids of the messages in flight to the shell.
func (in *Inspector) completeIDs(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	c, err := in.Connect(cmd)
	if err != nil || cmd.Args(cmd, append(slices.Clone(args), begun)) != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}

	ctx, cancel := context.WithTimeout(cmd.Context(), suggestionTimeout)
	defer cancel()

	q := admin.MessageQuery{State: admin.MessageInFlight, Search: begun, Limit: maxSuggestions}
	q.Workflow = cmd.Flag("workflow").Value.String()
	p, _ := c.Messages(ctx, q) // after an error the shell suggests nothing

	var ids []string
	for _, m := range p.Messages {
		canOffer := m.IDEncoding == "" && isPlainWord(m.ID)
		if canOffer && strings.HasPrefix(m.ID, begun) && !slices.Contains(args, m.ID) {
			ids = append(ids, m.ID)
		}
	}

	slices.Sort(ids)
	return slices.Compact(ids), cobra.ShellCompDirectiveNoFileComp
}

// isPlainWord reports whether an id is safe in a shell without quotes. Ids are untrusted input, and bash expands
// suggestions.
func isPlainWord(id string) bool {
	return strings.IndexAny(id, "-~") != 0 && !strings.ContainsFunc(id, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_./:@+=,%~", r)
	})
}
