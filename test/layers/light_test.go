package layers

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// linkedModules returns the other modules that a package of ours needs on Linux.
func linkedModules(t *testing.T, path string) []string {
	t.Helper()
	const format = "{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}"
	list := exec.Command("go", "list", "-deps", "-f", format, module+"/"+path)
	list.Env = append(list.Environ(), "GOOS=linux")
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}

	modules := strings.Fields(string(out))
	slices.Sort(modules)
	return slices.Compact(modules)
}

// A program that only reads the settings must not link what an instance needs, such as netlink.
func TestConfigLinksFewModules(t *testing.T) {
	if modules := linkedModules(t, "config"); len(modules) > 2 {
		t.Errorf("package config links the modules %q, want at most two", modules)
	}
}

// An upgrade of our module adds no other one to a program's go.sum, so a new import would break its build.
func TestHTTPHooksLinkNoModule(t *testing.T) {
	if modules := linkedModules(t, "profiler/httphook"); len(modules) > 0 {
		t.Errorf("package httphook links the modules %q, want none", modules)
	}
}
