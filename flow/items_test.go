package flow_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/flow/flowtest"
)

// escaped returns JSON as an instance sends it to a command.
func escaped(text string) string {
	var b bytes.Buffer
	json.HTMLEscape(&b, []byte(text))
	return b.String()
}

// replayMap runs a Map over the first items, and replays it with the later ones. It returns the number of the branch
// that each later item has got.
func replayMap[T any](t *testing.T, first, later []T) ([]int, error) {
	t.Helper()

	items := first
	pushes := 0
	w := flow.Define("records", func(ctx context.Context, _ int) ([]int, error) {
		branches, err := flow.Map(ctx, items, 1, func(ctx context.Context, _ T) (int, error) {
			return flow.Step(ctx, "push", func(context.Context) (int, error) {
				pushes++
				return pushes, nil
			})
		})
		if err != nil {
			return nil, err
		}

		items = later
		return branches, flow.Sleep(ctx, time.Hour)
	})
	return flowtest.Run(t, w, 0)
}

func wantBranches[T any](t *testing.T, first, later []T, want ...int) {
	t.Helper()
	if got, err := replayMap(t, first, later); err != nil || !slices.Equal(got, want) {
		t.Errorf("the items have the branches %v with the error %v, want %v", got, err, want)
	}
}

func rawStrings(texts ...string) (items []json.RawMessage) {
	for _, text := range texts {
		items = append(items, json.RawMessage(`"`+text+`"`))
	}
	return items
}

func TestMapAcceptsEachSpellingOfRawJSON(t *testing.T) {
	for name, text := range map[string]string{
		"a link":                     "a?b=1&c=2",
		"a long page":                strings.Repeat("<p>&\u2028\u2029", 50),
		"backslashes":                strings.Repeat(`\\& \`+escaped("&"), 50),
		"only some kinds escaped":    strings.Repeat(escaped("<")+"p>&", 50),
		"one kind in both spellings": "a&b" + escaped("&") + "c&",
	} {
		t.Run(name, func(t *testing.T) {
			wantBranches(t, rawStrings(text, "x"), rawStrings(escaped(text), "x"), 1, 2)
			wantBranches(t, rawStrings(text, "x"), rawStrings("x", escaped(text)), 2, 1)
			wantBranches(t, rawStrings(escaped(text), "x"), rawStrings("x", text), 2, 1)
			wantBranches(t, []string{text, "x"}, []string{"x", escaped(text)}, 2, 1)
		})
	}
}

func TestMapAcceptsAnItemFromTwoSources(t *testing.T) {
	type item struct{ input, result json.RawMessage }
	page := strings.Repeat("<p>", 50)
	raw := rawStrings(escaped(page), page)

	wantBranches(t, []item{{raw[0], raw[1]}, {}}, []item{{}, {raw[0], raw[0]}}, 2, 1)
}

func TestMapKeepsTheBranchesOfItemsThatDifferInSpelling(t *testing.T) {
	and := escaped("&")
	wantBranches(t, rawStrings(and, "&", "x", "y"), rawStrings(and, and, "y", "x"), 1, 2, 4, 3)
	wantBranches(t, rawStrings(and, "&"), rawStrings("&", and), 2, 1)
}

func TestMapAcceptsAnyMixOfSpellings(t *testing.T) {
	parts := []string{"&", "<", ">", "\u2028", escaped("&"), escaped("<"), `\\`, `\"`, "u0026", "{"}
	for seed := range uint64(10) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			var text strings.Builder
			for range 200 {
				text.WriteString(parts[random.IntN(len(parts))])
			}

			wantBranches(t, rawStrings(text.String(), "x"), rawStrings(escaped(text.String()), "x"), 1, 2)
		})
	}
}

func TestMapRefusesOtherRawJSON(t *testing.T) {
	first := "a&" + escaped("&")
	for _, later := range []string{escaped("b&&"), escaped("a&<"), `a&\` + escaped("&")} {
		_, err := replayMap(t, rawStrings(first), rawStrings(later))
		if err == nil || !strings.Contains(err.Error(), "0 are among the 1") {
			t.Errorf("the replay with %s has the error %v, want a mismatch of the items", later, err)
		}
	}
}
