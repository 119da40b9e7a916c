package layers

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// A program that only reads the settings must not link what an instance needs, such as netlink.
func TestConfigLinksFewModules(t *testing.T) {
	const format = "{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}"
	list := exec.Command("go", "list", "-deps", "-f", format, module+"/config")
	list.Env = append(list.Environ(), "GOOS=linux")
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}

	modules := strings.Fields(string(out))
	slices.Sort(modules)
	if modules = slices.Compact(modules); len(modules) > 2 {
		t.Errorf("package config links the modules %q, want at most two", modules)
	}
}

// A program with workflows only calls an instance, so it must not link the parts of one.
func TestFlowLinksNoService(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", module+"/flow").Output()
	if err != nil {
		t.Fatal(err)
	}

	for dependency := range strings.FieldsSeq(string(out)) {
		dir, isOurs := strings.CutPrefix(dependency, module+"/")
		isOfAnInstance := !under(dir, "internal") || dir == "internal/workflow/runs"
		if isOurs && dir != "flow" && isOfAnInstance {
			t.Errorf("package flow links %s, want only packages under internal, and not the engine", dir)
		}
	}
}
