package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// suite is the compiled test program of a package.
type suite struct {
	dir, program string
	tests        []string
}

var testName = regexp.MustCompile(`(?m)^(Test|Fuzz|Example)\w*$`)

// buildSuite compiles the tests of the package in dir, and puts the program beside the overlay.
func buildSuite(ctx context.Context, dir, overlay string) (*suite, error) {
	s := &suite{dir: dir, program: filepath.Join(filepath.Dir(overlay), filepath.Base(dir)+".test")}
	build := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", s.program, "./"+dir)
	if output, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("compile the tests of %s: %w\n%s", dir, err, output)
	}
	names, err := s.command(ctx, "-test.list=.").Output()
	if err != nil {
		return nil, fmt.Errorf("list the tests of %s: %w", dir, err)
	}
	s.tests = testName.FindAllString(string(names), -1)
	return s, nil
}

// command limits the program to 3 GB, because a mutant may allocate in an endless loop.
func (s *suite) command(ctx context.Context, args ...string) *exec.Cmd {
	shell := []string{"-c", `ulimit -d 3000000; exec "$0" "$@"`, s.program}
	cmd := exec.CommandContext(ctx, "sh", append(shell, args...)...)
	cmd.Dir = s.dir
	// A test that crashes leaves its files behind, so they go into the folder that is removed at the end.
	files := filepath.Dir(s.program)
	cmd.Env = append(cmd.Environ(), "SYSTEM_TESTS=", "UPDATE_GOLDEN=", "TMPDIR="+files, "GOTMPDIR="+files)
	return cmd
}

// passes runs one test with further variables in its environment.
func (s *suite) passes(ctx context.Context, test string, limit time.Duration, env ...string) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	// The flag -test.run would select the large counts of package effort.
	others := slices.DeleteFunc(slices.Clone(s.tests), func(name string) bool { return name == test })
	cmd := s.command(ctx, "-test.failfast", "-test.skip=^("+strings.Join(others, "|")+")$")
	cmd.Env = append(cmd.Env, env...)
	return cmd.Run() == nil
}

// baseline describes the run of a test without a mutant.
type baseline struct {
	test   string
	passed bool
	took   time.Duration
	// reached has the numbers of the mutants that would have changed a value.
	reached map[string]bool
}

func (s *suite) runBaseline(ctx context.Context, test string) (baseline, error) {
	b := baseline{test: test, reached: map[string]bool{}}
	folder, err := os.MkdirTemp(filepath.Dir(s.program), "reached")
	if err != nil {
		return b, err
	}

	// A test may reach a mutant while it runs as another user.
	if err := os.Chmod(folder, 0o733|os.ModeSticky); err != nil {
		return b, err
	}

	began := time.Now()
	b.passed = s.passes(ctx, test, 10*time.Minute, "MUTANTS_REACHED="+folder)
	b.took = time.Since(began)
	files, err := os.ReadDir(folder)
	for _, file := range files {
		b.reached[file.Name()] = true
	}
	return b, err
}
