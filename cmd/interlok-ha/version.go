package main

import (
	"cmp"
	"regexp"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// buildInfo describes how this binary was built.
type buildInfo struct {
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"`
	Modified bool   `json:"modified,omitempty"`
	Time     string `json:"time,omitempty"` // time of the revision
	Go       string `json:"go"`
	OS       string `json:"os"`
	Arch     string `json:"arch"`
}

func (a *app) versionCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Show the version of this program",
		RunE: func(*cobra.Command, []string) error {
			v := readBuild(debug.ReadBuildInfo())
			return a.printer.Print(v, func(out *screen.Page) { out.Line(v.line()) })
		},
	}
}

var pseudoVersion = regexp.MustCompile(`[-.][0-9]{14}-([0-9a-f]{12})(\+|$)`)

func readBuild(info *debug.BuildInfo, ok bool) buildInfo {
	v := buildInfo{Version: release.Version, Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH}
	if !ok {
		return v
	}
	// A binary from `go install …@main` has no vcs.revision, so take the revision from its pseudo-version.
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil {
		v.Revision = m[1]
	}
	stamp := map[string]string{}
	for _, s := range info.Settings {
		stamp[s.Key] = s.Value
	}
	v.Revision, v.Modified, v.Time = cmp.Or(stamp["vcs.revision"], v.Revision), stamp["vcs.modified"] == "true", stamp["vcs.time"]
	return v
}

func (v buildInfo) line() string {
	text := "interlok-ha " + v.Version
	if v.Revision != "" {
		text += " (" + v.Revision[:min(12, len(v.Revision))]
		if v.Modified {
			text += ", modified"
		}
		text += ")"
	}
	return text + " " + v.Go + " " + v.OS + "/" + v.Arch
}
