package install

import (
	"debug/buildinfo"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// checkLicences checks that a text has the licence of each module that the program links.
func checkLicences(t *testing.T, program, licences string) {
	t.Helper()
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}

	wanted := []string{"Mozilla Public License Version 2.0"}
	for _, module := range info.Deps {
		wanted = append(wanted, module.Path+"@"+module.Version+": ")
	}
	for _, want := range wanted {
		if !strings.Contains(licences, want) {
			t.Errorf("the licences lack %q", want)
		}
	}
}

// fileOfImage returns the content of a file in the image interlok-ha, which has no shell.
func fileOfImage(t *testing.T, name string) string {
	t.Helper()
	container := command(t, "", "docker", "create", "interlok-ha")
	defer command(t, "", "docker", "rm", "--volumes", container)

	copied := filepath.Join(t.TempDir(), "file")
	command(t, "", "docker", "cp", container+":"+name, copied)
	return read(t, copied)
}

// A distribution builds with vendored modules, and Go's image for Alpine has no bash.
func TestLicencesOfVendoredModules(t *testing.T) {
	const licence = "Anybody may use this library.\n"
	dir := t.TempDir()
	for name, text := range map[string]string{
		"packaging/licences.sh":          read(t, "../../packaging/licences.sh"),
		"go.mod":                         "module example.com/program\n\ngo 1.26\n\nrequire example.com/lib v1.0.0\n",
		"cmd/interlok-ha/main.go":        "package main\n\nimport _ \"example.com/lib\"\n\nfunc main() {}\n",
		"vendor/modules.txt":             "# example.com/lib v1.0.0\n## explicit\nexample.com/lib\n",
		"vendor/example.com/lib/lib.go":  "package lib\n",
		"vendor/example.com/lib/LICENSE": licence,
	} {
		file := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(file), 0o700)
		if err != nil {
			t.Fatal(err)
		}
		write(t, file, text, 0o600)
	}
	t.Setenv("GOFLAGS", "-mod=vendor")
	t.Setenv("GOWORK", "off")

	got := command(t, dir, "sh", "packaging/licences.sh")
	want := "example.com/lib@v1.0.0: LICENSE\n\n" + strings.TrimSpace(licence)
	if !strings.Contains(got, want) {
		t.Errorf("the licences are\n%s\nwant them to contain\n%s", got, want)
	}
}
