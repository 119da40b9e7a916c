package install

import (
	"debug/buildinfo"
	"os"
	"os/exec"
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

const libraryLicence = "Anybody may use this library."

// vendoredProgram returns the folder of a module with the script for licences, and a program that links one library.
func vendoredProgram(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"packaging/licences.sh":          read(t, "../../packaging/licences.sh"),
		"go.mod":                         "module example.com/program\n\ngo 1.27\n\nrequire example.com/lib v1.0.0\n",
		"cmd/interlok-ha/main.go":        "package main\n\nimport _ \"example.com/lib\"\n\nfunc main() {}\n",
		"vendor/modules.txt":             "# example.com/lib v1.0.0\n## explicit\nexample.com/lib\n",
		"vendor/example.com/lib/lib.go":  "package lib\n",
		"vendor/example.com/lib/LICENSE": libraryLicence,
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
	return dir
}

// A distribution builds with vendored modules, and Go's image for Alpine has no bash.
func TestLicencesOfVendoredModules(t *testing.T) {
	got := command(t, vendoredProgram(t), "sh", "packaging/licences.sh")
	want := "example.com/lib@v1.0.0: LICENSE\n\n" + libraryLicence
	if !strings.Contains(got, want) {
		t.Errorf("the licences are\n%s\nwant them to contain\n%s", got, want)
	}
}

// A relative path in GOFLAGS has to mean the same as it does for `make build`.
func TestLicencesWithARelativeModfile(t *testing.T) {
	dir := vendoredProgram(t)
	t.Setenv("GOFLAGS", "-mod=vendor -modfile=go.mod")

	got := command(t, dir, "sh", "packaging/licences.sh")
	if !strings.Contains(got, libraryLicence) {
		t.Errorf("the licences are\n%s\nwant them to contain\n%s", got, libraryLicence)
	}
}

func TestLicencesOfAnotherProgram(t *testing.T) {
	dir := vendoredProgram(t)
	command(t, dir, "mv", "cmd/interlok-ha", "consumer")
	command(t, dir, "mv", "go.mod", "vendor", "consumer")

	got := command(t, dir, "sh", "packaging/licences.sh", "consumer")
	if !strings.Contains(got, libraryLicence) {
		t.Errorf("the licences are\n%s\nwant them to contain\n%s", got, libraryLicence)
	}
}

func TestLicencesIncludeThoseOfCopiedCode(t *testing.T) {
	dir := vendoredProgram(t)
	command(t, dir, "mkdir", "-p", "vendor/example.com/lib/copied/hash")
	for name, text := range map[string]string{
		"modules.txt":            read(t, filepath.Join(dir, "vendor/modules.txt")) + "example.com/lib/copied/hash\n",
		"example.com/lib/lib.go": "package lib\n\nimport _ \"example.com/lib/copied/hash\"\n",

		"example.com/lib/copied/LICENSE":        "Name the author of the hash.",
		"example.com/lib/copied/hash/notice.go": "package hash\n",
	} {
		write(t, filepath.Join(dir, "vendor", name), text, 0o600)
	}

	_, got, _ := strings.Cut(command(t, dir, "sh", "packaging/licences.sh"), "======== ")
	want := "example.com/lib@v1.0.0: LICENSE\n\n" + libraryLicence +
		"\n======== example.com/lib@v1.0.0: copied/LICENSE\n\nName the author of the hash."
	if got != want {
		t.Errorf("the licences are\n%s\nwant\n%s", got, want)
	}
}

func TestLicencesRefuseAModuleThatHasNone(t *testing.T) {
	dir := vendoredProgram(t)
	command(t, dir, "rm", "vendor/example.com/lib/LICENSE")

	const want = "example.com/lib@v1.0.0 has no licence file"
	output, err := exec.CommandContext(t.Context(), "sh", filepath.Join(dir, "packaging/licences.sh")).CombinedOutput()
	if err == nil || !strings.Contains(string(output), want) {
		t.Errorf("the script printed %q and ended with %v, want the refusal %q", output, err, want)
	}
}
