//go:build linux

package compat

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const programsDir = "testdata/programs"

// userProgram is a whole program, as a user has written it for a release.
type userProgram struct {
	// name is its folder in programsDir, which has a main package or a file main.py.
	name string
	// since is the first release with which it works.
	since string
	// woven says that it is built with `interlok-ha weave`.
	woven bool
	// tags are its build tags.
	tags string
	// modules are the folders of further modules, such as "profiler/franz". The program may import their packages,
	// and whatever they require.
	modules []string
	// packages are what pip installs for a Python program.
	packages []string
	// settings are passed to its instance, each as KEY=VALUE.
	settings []string
	// unordered says that the order of its outcomes depends on chance.
	unordered bool
}

// compareOutcomes plays a scenario with today's code and with the releases. The outcomes have to differ exactly as the
// program's file corrected.txt says.
func compareOutcomes(t *testing.T, p userProgram, scenario func(*trial)) {
	system.Test(t)
	python := p.interpreter(t)
	command := func(source, binary string) []string {
		if python == "" {
			return []string{p.build(t, source, binary)}
		}
		script := must(filepath.Abs(filepath.Join(programsDir, p.name, "main.py")))
		return []string{"env", "PYTHONPATH=" + filepath.Join(source, "clients/python/src"), python, "-uB", script}
	}
	// The builds take turns, because parallel ones would compile the same packages. The trials mostly wait.
	rebuilt, released := command(must(filepath.Abs("../..")), lab.Binary()), map[string][]string{}
	for _, release := range releasesSince(p.since) {
		released[release] = command(sourceOf(t, release), programOf(t, release))
	}
	t.Parallel()

	today := play(t, p, lab.Binary(), rebuilt, scenario)
	t.Logf("today's outcomes:\n%s", strings.Join(today, "\n"))
	for _, release := range releasesSince(p.since) {
		t.Run(release, func(t *testing.T) {
			was, corrected := play(t, p, programOf(t, release), released[release], scenario), p.corrected(t, release)
			found := differences(was, today)
			for _, line := range subtract(found, corrected) {
				t.Errorf("an outcome has changed: %s %s", release, line)
			}
			for _, line := range subtract(corrected, found) {
				t.Errorf("corrected.txt names a difference that does not occur: %s %s", release, line)
			}
			if !*all {
				return
			}
			upgraded := play(t, p, lab.Binary(), released[release], scenario)
			for _, line := range subtract(differences(was, upgraded), corrected) {
				t.Errorf("an outcome changes if only the instance is upgraded: %s %s", release, line)
			}
		})
	}
}

// build compiles a Go program against the given source. It builds inside that tree, and not in a module with a replace
// directive, so that Go reuses the packages that it has compiled for interlok-ha itself.
func (p userProgram) build(t testing.TB, source, binary string) string {
	t.Helper()
	dir, workspace := t.TempDir(), "GOWORK=off"
	if len(p.modules) > 0 {
		workspace = "GOWORK=" + filepath.Join(dir, "go.work")
		args := []string{workspace, "go", "work", "init", source}
		for _, module := range p.modules {
			args = append(args, filepath.Join(source, module))
		}
		lab.Do(t, dir, "env", args...)
	}
	args, built := []string{workspace}, filepath.Join(dir, p.name)
	if p.woven {
		args = append(args, binary, "weave")
	}
	args = append(args, "go", "build", "-trimpath", "-tags="+p.tags, "-o", built, ".")
	lab.Do(t, filepath.Join(source, "test/compat", programsDir, p.name), "env", args...)
	return built
}

// interpreter returns a Python that has the program's packages, or "" for a Go program.
func (p userProgram) interpreter(t *testing.T) string {
	t.Helper()
	if _, err := os.Stat(filepath.Join(programsDir, p.name, "main.py")); err != nil {
		return ""
	}
	if len(p.packages) == 0 {
		return "python3"
	}
	venv := lab.Binary() + "-venv-" + p.name // The tests share it, and lab removes it.
	python := filepath.Join(venv, "bin", "python")
	if _, err := os.Stat(python); err == nil {
		return python
	}
	lab.Do(t, ".", "python3", "-m", "venv", venv)
	lab.Do(t, ".", python, append([]string{"-m", "pip", "install", "-q", "--no-compile"}, p.packages...)...)
	return python
}

// corrected returns the differences from a release that are corrected wrong results.
func (p userProgram) corrected(t *testing.T, release string) (list []string) {
	t.Helper()
	text, _ := os.ReadFile(filepath.Join(programsDir, p.name, "corrected.txt")) // most programs have none
	lines, fault := parseExceptions(string(text))
	if fault != "" {
		t.Fatal(fault)
	}
	for _, line := range lines {
		if difference, ok := strings.CutPrefix(line, release+" "); ok {
			list = append(list, difference)
		}
	}
	return list
}

// differences returns the outcomes that are gone after "-", and the new ones after "+". If the others have changed
// their order, it adds the first one that has moved.
func differences(was, is []string) (list []string) {
	lost, added := subtract(was, is), subtract(is, was)
	for _, line := range lost {
		list = append(list, "- "+line)
	}
	for _, line := range added {
		list = append(list, "+ "+line)
	}
	changed := func(line string) bool { return slices.Contains(lost, line) || slices.Contains(added, line) }
	was, is = slices.DeleteFunc(slices.Clone(was), changed), slices.DeleteFunc(slices.Clone(is), changed)
	for i := range was {
		if was[i] != is[i] {
			return append(list, "moved "+was[i])
		}
	}
	return list
}

// subtract returns the lines without one occurrence for each of the others.
func subtract(lines, others []string) []string {
	lines = slices.Clone(lines)
	for _, line := range others {
		if i := slices.Index(lines, line); i >= 0 {
			lines = slices.Delete(lines, i, i+1)
		}
	}
	return lines
}

func TestDifferences(t *testing.T) {
	for is, want := range map[string]string{
		"charge ship":        "",
		"charge":             "- ship",
		"charge ship charge": "+ charge",
		"charge refund":      "- ship, + refund",
		"ship charge":        "moved charge",
	} {
		if got := strings.Join(differences([]string{"charge", "ship"}, strings.Fields(is)), ", "); got != want {
			t.Errorf("%q differs by %q, want %q", is, got, want)
		}
	}
}
