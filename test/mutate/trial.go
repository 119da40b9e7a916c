package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
)

// findSurvivors tries the packages' tests in the given order, and returns the mutants that none has caught. After an
// error it returns those that were not caught until then.
func findSurvivors(ctx context.Context, out io.Writer, mutants []mutant, packages []string) ([]mutant, error) {
	dir, err := os.MkdirTemp("", "m") // the name is short, because the paths of the tests' sockets have a limit
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	// Some tests open their temporary files as another user, who has to pass through this folder.
	if err := os.Chmod(dir, 0o711); err != nil {
		return nil, err
	}

	t := trial{out: out, mutants: mutants, caught: make([]bool, len(mutants))}
	t.overlay, err = writeOverlay(dir, mutants)
	for _, pkg := range packages {
		if err == nil && slices.Contains(t.caught, false) {
			err = t.tryPackage(ctx, pkg)
		}
	}
	var survivors []mutant
	for i, m := range mutants {
		if !t.caught[i] {
			survivors = append(survivors, m)
		}
	}
	return survivors, err
}

// trial is the state of a search for survivors. Several goroutines write to out.
type trial struct {
	out     io.Writer
	overlay string
	mutants []mutant
	caught  []bool
}

func (t *trial) tryPackage(ctx context.Context, dir string) error {
	s, err := buildSuite(ctx, dir, t.overlay)
	if err != nil {
		return err
	}
	baselines, err := t.runBaselines(ctx, s)
	if err != nil {
		return err
	}
	return inParallel(len(t.mutants), func(i int) error {
		number := strconv.Itoa(i + 1)
		for _, b := range baselines {
			passes := func(limit time.Duration, env ...string) bool { return s.passes(ctx, b.test, limit, env...) }
			if t.caught[i] || !b.reached[number] || !isCaught(number, b.took, passes) {
				continue
			}
			if t.caught[i] = ctx.Err() == nil; t.caught[i] {
				fmt.Fprintf(t.out, "caught    %s (%s %s)\n", t.mutants[i].name, dir, b.test)
			}
		}
		return ctx.Err()
	})
}

// runBaselines returns the tests that pass without a mutant, with the quickest first.
func (t *trial) runBaselines(ctx context.Context, s *suite) ([]baseline, error) {
	all := make([]baseline, len(s.tests))
	err := inParallel(len(all), func(i int) (err error) {
		all[i], err = s.runBaseline(ctx, s.tests[i])
		if err = cmp.Or(err, ctx.Err()); err == nil && !all[i].passed {
			fmt.Fprintf(t.out, "%s of %s fails without a mutant, and is left out.\n", s.tests[i], s.dir)
		}
		return err
	})
	slices.SortFunc(all, func(a, b baseline) int { return cmp.Compare(a.took, b.took) })
	return slices.DeleteFunc(all, func(b baseline) bool { return !b.passed }), err
}

// isCaught reports whether a test fails or hangs because of a mutant. The test has to fail three times with the mutant,
// once with twice the time, and to pass without it in between. A flaky or starved test rarely does that by chance.
func isCaught(number string, usual time.Duration, passes func(limit time.Duration, env ...string) bool) bool {
	limit, active := 2*time.Second+3*usual, "MUTANT="+number
	failsAgain := func(patience time.Duration) bool { return passes(limit) && !passes(patience, active) }
	return !passes(limit, active) && failsAgain(2*limit) && failsAgain(limit)
}

func inParallel(n int, do func(i int) error) error {
	var group errgroup.Group
	group.SetLimit(max(1, *parallel))
	for i := range n {
		group.Go(func() error { return do(i) })
	}
	return group.Wait()
}
