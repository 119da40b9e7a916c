//go:build unix

package main

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

func wantNames(t *testing.T, mutants []mutant, err error, want ...string) {
	t.Helper()
	var got []string
	for _, m := range mutants {
		got = append(got, m.name[len(m.file)+1:])
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v\nwant %q", got, err, want)
	}
}

var shop = []string{"testdata/shop/*.go"}

func TestEachBranchAndTermIsAMutant(t *testing.T) {
	mutants, err := findMutants(shop, visitConditions)
	wantNames(t, mutants, err,
		"postage: total < 0 -> false",
		"postage: total > 1000 -> false",
		"postage: isMember && total > 20 -> false",
		"postage: isMember -> true",
		"postage: total > 20 -> true",
	)
}

func TestEachStatementWithAnEffectIsAMutant(t *testing.T) {
	mutants, err := findMutants(shop, visitStatements)
	wantNames(t, mutants, err,
		"checkOut: defer clear(prices) -> deleted",
		"checkOut: total += price -> deleted",
	)
}

func TestOnlyUntestedCodeSurvives(t *testing.T) {
	effort.Bulky(t)
	conditions, _ := findMutants(shop, visitConditions)
	statements, _ := findMutants(shop, visitStatements)
	mutants := slices.Concat(conditions, statements)

	survivors, err := findSurvivors(t.Context(), io.Discard, mutants, []string{"testdata/shop"})
	wantNames(t, survivors, err,
		"postage: total > 1000 -> false",
		"postage: isMember -> true",
		"checkOut: defer clear(prices) -> deleted",
	)
}

func TestFlakyOrStarvedTestCatchesNothing(t *testing.T) {
	for name, tt := range map[string]struct {
		passes func(run int, mutated bool) bool
		caught bool
	}{
		"it fails with the mutant": {func(_ int, mutated bool) bool { return !mutated }, true},
		"it always passes":         {func(int, bool) bool { return true }, false},
		"it fails once":            {func(run int, _ bool) bool { return run > 1 }, false},
		"it fails twice":           {func(run int, _ bool) bool { return run != 1 && run != 3 }, false},
		"it fails from now on":     {func(int, bool) bool { return false }, false},
	} {
		run := 0
		passes := func(_ time.Duration, env ...string) bool {
			run++
			return tt.passes(run, slices.Contains(env, "MUTANT=7"))
		}
		if got := isCaught("7", time.Second, passes); got != tt.caught {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
