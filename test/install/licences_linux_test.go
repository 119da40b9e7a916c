package install

import (
	"debug/buildinfo"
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
