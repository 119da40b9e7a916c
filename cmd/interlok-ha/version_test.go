package main

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestVersionLine(t *testing.T) {
	stamped := []debug.BuildSetting{{Key: "vcs.revision", Value: "276abd0269703bf8e763c5f2eab2e1e89f9b61af"}, {Key: "vcs.modified", Value: "true"}}
	for _, c := range []struct {
		how, module string
		settings    []debug.BuildSetting
		want        string
	}{
		{"go build", "v0.0.0-20261123004725-276abd026970+dirty", stamped,
			"interlok-ha 0.16.0 (276abd026970, modified) "},
		{"go install @main", "v0.0.0-20261123004725-276abd026970", nil, "interlok-ha 0.16.0 (276abd026970) "},
		{"go install @main after a release", "v0.2.1-0.20261123004725-276abd026970", nil,
			"interlok-ha 0.16.0 (276abd026970) "},
		{"go install @v0.2.0-rc1", "v0.2.0-rc1", nil, "interlok-ha 0.16.0 go"},
		{"go build -buildvcs=false", "(devel)", nil, "interlok-ha 0.16.0 go"},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: c.settings}
		if got := readBuild(info, true).line(); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %q, want %q…", c.how, got, c.want)
		}
	}
}
