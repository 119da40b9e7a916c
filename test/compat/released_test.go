//go:build linux

package compat

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

const module = "github.com/interlok-ha/interlok-ha/"

// So many tests of the latest release pass. A test that needs a private name is left out once that name is gone, and
// these counts keep that from going unnoticed. Before you lower one, see which tests were lost.
var releasedTests = map[string]int{"flow": 30, "ha": 31, "profiler": 323, "examples": 22, "python": 152}

// TestReleasedTests runs the tests and the examples of the latest release against today's code, so that a change of
// behaviour is noticed even if today's tests were changed with it.
func TestReleasedTests(t *testing.T) {
	if !*all {
		t.Skip("it takes minutes: -all runs it")
	}
	release, tree := lab.Source(t, strings.TrimSpace(latestRelease)), t.TempDir()
	const copyTree = `git ls-files -zco --exclude-standard | tar -c --null -T - --ignore-failed-read | tar -xC "$0"`
	lab.Do(t, "../..", "sh", "-c", copyTree, tree)
	// Today's program imports today's examples for its demo, so those move aside for the release's.
	const moveExamples = `mv examples today && grep -rlZ --include='*.go' "$0examples/" cmd demo today |
		xargs -0r sed -i "s|$0examples/|$0today/|"`
	lab.Do(t, tree, "sh", "-c", moveExamples, module)

	// Some tests compare an example with its guide, so the guides are the release's too.
	fromRelease := []string{"docs", "examples", "flow/testdata", "clients/python/tests", "test/lab", "test/system"}
	for _, dir := range fromRelease {
		check(os.RemoveAll(filepath.Join(tree, dir)))
		check(os.CopyFS(filepath.Join(tree, dir), os.DirFS(filepath.Join(release, dir))))
	}
	for _, top := range []string{"flow", "ha", "profiler", "examples"} {
		t.Run(top, func(t *testing.T) { runGoTests(t, release, tree, top).judge(t, releasedTests[top]) })
	}
	t.Run("python", func(t *testing.T) { runPythonTests(t, tree).judge(t, releasedTests["python"]) })
}

// outcomes has the results of a release's tests.
type outcomes struct {
	passed int
	failed map[string]string // the output of each test that failed, by its fact: "test flow TestReplay"
}

// judge fails the test for each failure that is not an exception, and if fewer than least tests have passed.
func (o outcomes) judge(t *testing.T, least int) {
	t.Helper()
	t.Logf("%d tests of the release passed, and %d failed", o.passed, len(o.failed))
	except := exceptions(t)
	for fact, output := range o.failed {
		if !slices.Contains(except, fact) {
			t.Errorf("%s fails with this version:\n%s", fact, output)
		}
	}
	if o.passed < least {
		t.Errorf("only %d tests passed, want %d; the others failed or were left out", o.passed, least)
	}
}

// runGoTests runs the release's tests in and below the folder top.
func runGoTests(t *testing.T, release, tree, top string) outcomes {
	modules := map[string]string{".": "./" + top + "/..."}
	check(fs.WalkDir(os.DirFS(release), top, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains([]string{"testdata", "internal", "orchestrion"}, entry.Name()):
			return fs.SkipDir
		case entry.Name() == "go.mod":
			modules[filepath.Dir(path)] = "./..."
		case entry.IsDir() && top != "examples":
			transplantTests(t, filepath.Join(release, path), filepath.Join(tree, path), module+path)
		}
		return nil
	}))
	results := outcomes{failed: map[string]string{}}
	for dir, packages := range modules {
		// As in a user's module, the release's go.mod may have to follow today's dependencies.
		// The skipped tests check no behaviour, but the size of a program, and that each exported name has an example.
		args := []string{"test", "-mod=mod", "-json", "-count=1", "-p=1", "-skip=^Test(Size|Examples)$"}
		cmd := exec.Command("go", append(args, packages)...)
		cmd.Dir = filepath.Join(tree, dir)
		before := len(results.failed)
		out, err := cmd.CombinedOutput()
		results.addGo(out)
		if err != nil && len(results.failed) == before {
			t.Errorf("go test in %s: %v\n%s", dir, err, out)
		}
	}
	return results
}

// addGo reads the output of go test -json. A test or a package counts as failed only if none of its parts has failed,
// so that an exception for one subtest excuses no other.
func (o *outcomes) addGo(events []byte) {
	output, explained := map[string]string{}, map[string]bool{}
	for line := range bytes.Lines(events) {
		var e struct{ Action, Package, ImportPath, FailedBuild, Test, Output string }
		if json.Unmarshal(line, &e) != nil {
			continue // go also prints which modules it downloads
		}
		pkg := "test " + strings.TrimSuffix(strings.TrimPrefix(e.Package, module), "/inside")
		fact := strings.TrimSpace(pkg + " " + e.Test)
		if e.Test != "" && slices.Contains([]string{"pass", "skip", "fail"}, e.Action) {
			delete(o.failed, fact)
		}
		switch e.Action {
		case "build-output":
			output[e.ImportPath] += e.Output
		case "output":
			output[fact] += e.Output
		case "run": // a test that hangs, or ends its process, gets no further event
			o.failed[fact] = "it has not ended"
		case "pass":
			if e.Test != "" && !strings.Contains(e.Test, "/") {
				o.passed++
			}
		case "fail":
			if !explained[fact] {
				o.failed[fact] = output[e.FailedBuild] + output[fact]
			}
			for i, c := range fact {
				if c == '/' && i > len(pkg) {
					explained[fact[:i]] = true
				}
			}
			explained[pkg] = e.Test != ""
		}
	}
}

func TestFailuresOfGoTests(t *testing.T) {
	results := outcomes{failed: map[string]string{}}
	results.addGo([]byte(`go: downloading example.com/x v1.0.0
{"Action":"pass","Package":"` + module + `flow","Test":"TestA"}
{"Action":"output","Package":"` + module + `flow","Test":"TestB/x/y","Output":"wrong type"}
{"Action":"fail","Package":"` + module + `flow","Test":"TestB/x/y"}
{"Action":"fail","Package":"` + module + `flow","Test":"TestB/x"}
{"Action":"fail","Package":"` + module + `flow","Test":"TestB"}
{"Action":"fail","Package":"` + module + `flow"}
{"Action":"run","Package":"` + module + `ha","Test":"TestSize"}
{"Action":"fail","Package":"` + module + `ha","Test":"TestSize"}
{"Action":"run","Package":"` + module + `ha","Test":"TestHangs"}
{"Action":"fail","Package":"` + module + `ha"}
{"Action":"build-output","ImportPath":"ha.test","Output":"undefined"}
{"Action":"fail","Package":"` + module + `ha/inside","FailedBuild":"ha.test"}
`))
	const want = `{"test flow TestB/x/y":"wrong type","test ha":"undefined",` +
		`"test ha TestHangs":"it has not ended","test ha TestSize":""}`
	if got := string(must(json.Marshal(results.failed))); got != want || results.passed != 1 {
		t.Errorf("%d passed, and the failures are %s; want 1 and %s", results.passed, got, want)
	}
}

var pytestOutcome = regexp.MustCompile(`(?m)^(PASSED|FAILED|SUBFAIL\w*|ERROR).*?(\S+\.py\S*).*`)

func runPythonTests(t *testing.T, tree string) outcomes {
	venv := t.TempDir()
	python := filepath.Join(venv, "bin", "python")
	lab.Do(t, tree, "python3", "-m", "venv", venv)
	install := []string{"-m", "pip", "install", "-q", "-r", "examples/fastapi/requirements.txt", "./clients/python"}
	lab.Do(t, tree, python, slices.Concat(install, sqlModel, []string{"sqlalchemy[asyncio]", "aiosqlite==0.22.1"})...)
	lab.Do(t, ".", python, "testdata/prune.py", filepath.Join(tree, "clients/python/tests"))
	results := outcomes{failed: map[string]string{}}
	// Each folder gets a process of its own, because both have a module named shop.
	for _, dir := range []string{"clients/python/tests", "examples/fastapi"} {
		cmd := exec.Command(python, "-m", "pytest", "-q", "-rpfE", "--tb=short", "--continue-on-collection-errors",
			"--rootdir=.", dir)
		cmd.Dir = tree
		before := len(results.failed)
		out, err := cmd.CombinedOutput()
		results.addPython(string(out))
		if err != nil {
			t.Logf("%s", out)
		}
		if err != nil && len(results.failed) == before {
			t.Errorf("pytest in %s: %v", dir, err)
		}
	}
	return results
}

// addPython reads the summary of pytest.
func (o *outcomes) addPython(summary string) {
	for _, found := range pytestOutcome.FindAllStringSubmatch(summary, -1) {
		if found[1] == "PASSED" {
			o.passed++
		} else {
			o.failed["test "+found[2]] = found[0]
		}
	}
}
