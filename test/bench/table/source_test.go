//go:build linux

package table

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

const (
	dbosForPython = "3.9.0"
	dbosForNode   = "5.3.0"
	pgForNode     = "8.23.1"
	aspectJ       = "1.9.27"
)

// source is a tree of this project. Its methods build a program once, and return the words that run it.
type source struct {
	// t is the test that needs the next program.
	t    *testing.T
	root string
	// dir has the programs, and a copy of the benchmarks' module that requires the packages in root.
	dir string
}

func newSource(t *testing.T, root string) *source {
	root, err := filepath.Abs(root)
	must(t, err)
	s := &source{t: t, root: root, dir: t.TempDir()}

	const core = "github.com/interlok-ha/interlok-ha"
	lab.Do(t, "..", "cp", "-r", "go.mod", "go.sum", "table", s.dir)
	lab.Do(t, s.dir, "go", "mod", "edit", "-replace="+core+"="+root,
		"-replace="+core+"/profiler/franz="+root+"/profiler/franz",
		"-replace="+core+"/profiler/natshook="+root+"/profiler/natshook")

	lab.Do(t, root, "go", "build", "-trimpath", "-o", s.instance(), "./cmd/interlok-ha")
	return s
}

// instance returns the path of the program interlok-ha.
func (s *source) instance() string { return filepath.Join(s.dir, "interlok-ha") }

// build builds a program of the folder internal. The words in front come before the go command.
func (s *source) build(name string, front ...string) string {
	program := filepath.Join(s.dir, name)
	if exists(program) {
		return program
	}

	words := append(front, "go", "build", "-trimpath", "-o", program)
	lab.Do(s.t, s.dir, words[0], append(words[1:], "./table/internal/"+name)...)
	return program
}

func (s *source) command() []string { return []string{s.build("ours"), s.instance()} }

func (s *source) embedded() []string { return []string{s.build("ours"), "ha"} }

func (s *source) woven() []string { return []string{s.build("woven", s.instance(), "weave")} }

func (s *source) python() []string {
	path := "PYTHONPATH=" + s.root + "/clients/python/src"
	return []string{"env", path, installDBOS(s.t), "-B", "testdata/workflows.py"}
}

func (s *source) node() []string {
	return []string{"node", "testdata/timed.mjs", "hooks", s.root + "/clients/node/src/index.ts"}
}

func (s *source) java() []string {
	classes := filepath.Join(s.dir, "java")
	jar := filepath.Join(classes, "interlok-ha-profiler.jar")
	lab.Do(s.t, s.root, "env", "SOURCE_DATE_EPOCH=1700000000", "clients/java/build.sh", classes)
	lab.Do(s.t, "testdata", "javac", "-nowarn", "-d", classes,
		"-sourcepath", s.root+"/test/java/adapter:"+s.root+"/clients/java/stubs", "Timed.java")

	return []string{
		"java", "-javaagent:" + installAspectJ(s.t), "-javaagent:" + jar,
		"-Dorg.aspectj.weaver.loadtime.configuration=META-INF/profiler-aop.xml", "-Dinterlok.ha.id=name",
		"-cp", classes + ":" + jar, "Timed",
	}
}

// cached returns a path in the user's cache directory, where downloads stay for the next run.
func cached(t *testing.T, names ...string) string {
	dir, err := os.UserCacheDir()
	must(t, err)
	return filepath.Join(slices.Concat([]string{dir, "interlok-ha"}, names)...)
}

// installDBOS returns an interpreter that has DBOS.
func installDBOS(t *testing.T) (python string) {
	// An environment keeps the Python that has made it, so each version has its own.
	version := lab.Do(t, ".", "python3", "-c", "import platform; print(platform.python_version())")
	dir := cached(t, "dbos-"+dbosForPython+"-python-"+strings.TrimSpace(version))
	python = filepath.Join(dir, "bin", "python")
	if !exists(filepath.Join(dir, "bin", "dbos")) {
		lab.Do(t, ".", "python3", "-m", "venv", dir)
		lab.Do(t, ".", python, "-m", "pip", "install", "dbos=="+dbosForPython)
	}
	return python
}

// peerInNode returns the words that run a baseline in Node.js. It installs the libraries of both.
func peerInNode(t *testing.T, name string, db postgres) []string {
	dir := cached(t, "dbos-"+dbosForNode+"-pg-"+pgForNode)
	if !exists(filepath.Join(dir, "package-lock.json")) {
		lab.Do(t, ".", "npm", "install", "--no-audit", "--prefix", dir,
			"@dbos-inc/dbos-sdk@"+dbosForNode, "pg@"+pgForNode)
	}

	// DBOS rejects a URL without a host, although its parameter host names the socket.
	return []string{"node", "testdata/timed.mjs", name, dir, strings.Replace(db.url, "@/", "@localhost/", 1)}
}

// installAspectJ returns the path of the weaver's jar.
func installAspectJ(t *testing.T) (jar string) {
	jar = cached(t, "aspectjweaver-"+aspectJ+".jar")
	if !exists(jar) {
		lab.Do(t, ".", "mvn", "-q", "-B", "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy",
			"-Dartifact=org.aspectj:aspectjweaver:"+aspectJ, "-DoutputDirectory="+filepath.Dir(jar))
	}
	return jar
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
