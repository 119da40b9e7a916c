// This program draws handlers and a history from a seed, and prints what its receivers see and what each call returns.
// It uses released names only, and its output depends on nothing but the seed and the release.
//
// Each line has the name of a story, a tab, and an event. Only the order within a story counts.
package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"

	"github.com/interlok-ha/interlok-ha/profiler"
)

var (
	seed    = flag.Int("seed", 1, "the first seed")
	seeds   = flag.Int("seeds", 0, "how many seeds to play in memory; with 0, one term is played on a real instance")
	only050 = flag.Bool("only050", false, "draw nothing that release 0.5.0 lacks")
)

func main() {
	flag.Parse()
	if *seeds == 0 {
		playOnInstance()
		return
	}
	slog.SetDefault(slog.New(slog.DiscardHandler))
	playInMemory()
}

// dice makes choices. Each subject has its own, so that a difference in one place changes no choice in another.
type dice struct{ *rand.Rand }

func diceFor(subject ...any) dice {
	return dice{rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Appendln(nil, subject...))))}
}

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

// pick returns one of the words. A word that is repeated is more likely.
func (d dice) pick(words string) string {
	list := strings.Fields(words)
	return list[d.IntN(len(list))]
}

var (
	errDown     = errors.New("the receiver is down")
	errDeclined = errors.New("the receiver has declined")
)

// describe returns what a program can learn from an error without reading its text, which may improve.
func describe(err error) string {
	if err == nil {
		return "nil"
	}
	text := "an error"
	if profiler.IsPermanent(err) {
		text = "a permanent error"
	}
	if strings.Contains(err.Error(), "this failure is not final") { // It wraps any one of the parts that have failed.
		return text
	}
	if _, ok := errors.AsType[*profiler.DuplicateError](err); ok {
		text += ": duplicate"
	}
	for _, cause := range []error{errDown, errDeclined, context.Canceled, context.DeadlineExceeded} {
		if errors.Is(err, cause) {
			text += ": " + cause.Error()
		}
	}
	return text
}
